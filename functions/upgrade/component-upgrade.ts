import { componentUpgradeRequested } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";
import { noteBaseline, requireBaseline } from "../shared/steps/baseline.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { noteSleep } from "../shared/steps/sleeper.ts";
import { wakeFirst } from "../shared/steps/wake-first.ts";
import { proveComponent, requireNotNewer, requireNotOlder, withVersion } from "./steps/component.ts";

/**
 * Bring one Kubernetes component on one machine to a version: change the machine's configuration without a reboot, then check what runs.
 */
export default defineRunbook(
  {
    id: "component-upgrade",
    revision: 7,
    ifInterrupted: beginningAnew,
    on: componentUpgradeRequested,
    acts: ["apply-config", "boot-once", "power-on", "mains-on"],
    timeout: "1h",
    traits: {
      operation: "a Kubernetes component upgrade",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "waits",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "cancel",
      wakesFirst: true,
    },
  },
  async ({ event, step: initialStep, ports }) => {
    const { component, machine, version } = event.data;
    const step = await wakeFirst(event, await noteSleep(machine, initialStep, ports), initialStep, ports);
    await step.read("see that its Talos answers", async (signal) => (await ports.talos.of(machine).version(signal)).tag);
    await step.read("see that it gets no newer than the API server", (signal) => requireNotNewer(component, version, ports, signal));
    const before = await step.read("see that it gets no older", (signal) => requireNotOlder(machine, component, version, ports, signal));
    if (component === "kubelet") await noteBaseline(machine, step, ports);
    await step.act("name the version in its configuration", withVersion(machine, component, version, ports));
    await proveComponent(machine, component, version, step, ports, before);
    // Device plugins have to register with the new kubelet.
    if (component === "kubelet") await requireBaseline(machine, step, ports);
  },
);
