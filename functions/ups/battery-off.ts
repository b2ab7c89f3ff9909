import type { Machine } from "#adapters/inventory/port.ts";
import { type Act, type ActOutcome, batteryOffRequested, type Observation, RefusedError, type Step, withTimeout } from "#events";
import { noteWakeUndone } from "../scaling/steps/falling-asleep.ts";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { unprovenNow } from "../shared/probes/mains.ts";
import { hasOnlyOutlets, isCutByOutlets } from "../shared/rules/mains.ts";
import { passive } from "../shared/rules/traits.ts";
import { needsAgent, wakesOnly } from "../shared/rules/ways.ts";
import { beginningAnew } from "../shared/steps/bring-back.ts";
import { doubtThatOff } from "../shared/steps/off.ts";
import { switchOutletsOff } from "../shared/steps/outlets.ts";
import { forceOff, gracefulOff } from "../shared/steps/power.ts";
import { scales } from "../shared/steps/sleeper.ts";
import { haltOs, lacksAgent, shutdownTime, whoShutsDown } from "../shared/steps/switch-off.ts";
import { shutdownOs } from "../shared/steps/talos.ts";

/**
 * Shut a machine down before the UPS battery is empty. Tries Talos, then the power button, then a forced power-off. Does not drain or ask
 * for approval.
 */
export default defineRunbook(
  {
    id: "battery-off",
    revision: 7,
    ifInterrupted: beginningAnew,
    on: batteryOffRequested,
    acts: ["os-shutdown", "power-off", "force-off", "mains-off"],
    aim: "off",
    keeps: ["no-mains"],
    timeout: "1h",
    traits: {
      operation: "a shutdown to save battery",
      worksOn: "machine",
      takesOverFrom: [],
      quietHours: "ignores",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "continue",
      phrases: passive("shut down to save battery"),
    },
  },
  async ({ event, step, ports }) => {
    const { machine } = event.data;
    const channel = await step.read("who can ask it to shut down", (signal) => whoShutsDown(machine, ports, signal), inHaste);
    const facts = ports.inventory.machine(machine);
    const shutdown = await shutDown(event.data, facts, channel, step, ports);
    const result = isCutByOutlets(facts) ? await switchOffProvenOutlets(event.data, shutdown.result, step, ports) : shutdown.result;
    if (result === "left-undone")
      throw new RefusedError(`${machine} could not be powered off through Talos or a BMC`, { hint: "Shut it down by hand" });

    await noteWhyItIsOff(event.data, result, step, ports);
    return shutdown.isHard || result === "already" ? await doubtThatOff(machine, result === "done", step, ports) : undefined;
  },
);

/** The battery does not last long enough to wait for a slow device. */
const inHaste = { timeout: "30s" } as const;

type Request = Parameters<typeof batteryOffRequested.key>[0];
type Result = ActOutcome["result"];

/** Tries the available ways to shut the machine down, gentlest first, until one works. `isHard`: the last attempt was a forced power-off. */
async function shutDown(
  request: Request,
  facts: Machine,
  channel: "Talos" | "BMC",
  step: Step,
  ports: Ports,
): Promise<{ readonly result: Result; readonly isHard: boolean }> {
  const { machine } = request;
  const ways = {
    ...(channel === "Talos" && { "shut down": hasOnlyOutlets(facts) ? haltOs(machine, ports) : throughTalos(machine, ports) }),
    ...(facts.bmc &&
      !wakesOnly(facts) && {
        "press the power button": gracefulOff(machine, ports, "3m"),
        "cut the power": forceOff(machine, ports),
      }),
  };
  let result: Result = "left-undone";
  let isHard = false;
  for (const [name, act] of Object.entries(ways)) {
    if (result !== "left-undone") break;
    const mayLack = act.verb === "power-off" && needsAgent(facts);
    if (mayLack && (await step.read("see whether it lacks an agent", (signal) => lacksAgent(machine, ports, signal), inHaste))) continue;
    ({ result } = await step.act(name, { ...recordedFirst(act, request, ports), readTimeout: act.timeout ?? "20s", within: "20s" }));
    isHard = act.verb === "force-off";
  }
  return { result, isHard };
}

/**
 * Turns the machine's outlets off, and returns the result of the whole shutdown. Turning off outlets that no drill has verified needs an
 * operator's approval. There is no time to ask, so those outlets stay on.
 */
async function switchOffProvenOutlets(request: Request, shutdown: Result, step: Step, ports: Ports): Promise<Result> {
  const { machine } = request;
  const areProven = await step.read(
    "see that its outlets are proven",
    async (signal) => !(await unprovenNow(machine, ports, signal)),
    inHaste,
  );
  if (!areProven) return shutdown;
  const isDown = shutdown === "done";
  if (isDown) await step.sleep("let it finish its shutdown", shutdownTime);
  const cut = await switchOutletsOff(machine, step, ports, { isDown, first: (act) => recordedFirst(act, request, ports) });
  return isDown ? shutdown : cut.result;
}

/**
 * Records that the machine is off to save battery, even if this run sent nothing: the previous run on this machine may have powered it off
 * already, or may only just have removed its own request from the desired power state.
 */
async function noteWhyItIsOff(request: Request, result: Result, step: Step, ports: Ports): Promise<void> {
  const { machine } = request;
  await step.run("note why it is off", async (signal) => {
    if (result === "done" || (await ports.shed.wasLeftOff(machine))) await ports.shed.begin(request);
    if (result === "done" && scales(machine, ports)) await noteWakeUndone(machine, ports, signal);
  });
}

/** Records the shutdown after the guards have agreed and before any request is sent, so that the machine never counts as unresponsive. */
function recordedFirst(act: Act, request: Request, ports: Ports): Act {
  return { ...act, perform: (permit) => ports.shed.begin(request).then(() => act.perform(permit)) };
}

/** A shutdown through Talos, which needs no BMC. If no BMC responds, the machine counts as off once it stops responding itself. */
function throughTalos(machine: string, ports: Ports): Act {
  const answers = async (signal: AbortSignal) => (await ports.os.signsOfLife(machine, signal)).some(({ answered }) => answered);
  const observe = async (signal: AbortSignal): Promise<Observation> => {
    try {
      return await gracefulOff(machine, ports, "3m").observe(withTimeout(signal, 10_000));
    } catch {
      return (await answers(signal))
        ? { is: "cannot-tell", seen: "it still responds, and no BMC is reachable" }
        : { is: "done", seen: "it stopped responding, but no BMC confirms that it is off" };
    }
  };
  const before: Act["observe"] = async (signal) =>
    (await answers(signal)) ? { is: "not-done", seen: "it is responding" } : observe(signal);
  return { ...shutdownOs(machine, ports), before, observe, settle: "3m" };
}
