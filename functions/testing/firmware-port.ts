import type { BiosPlan, BiosSettings, Firmware, FirmwareComponent, FirmwareTask } from "#adapters/power/firmware/port.ts";
import type { Activity, Receipt } from "#adapters/power/port.ts";
import { type ActVerb, admit, type Clock, DeviceError, type Permit, present, RefusedError } from "#events";
import type { FakeFirmware } from "./firmware.ts";
import type { FakeMachine } from "./machine.ts";
import type { Timeline } from "./timeline.ts";

/** What the firmware port shares with the power port of its BMC. */
interface FakeBmc {
  /** Throws if the BMC is silent. */
  answered(operation: string): void;
  write(permit: Permit, verb: ActVerb, effect: () => void): Promise<Receipt>;
  silence(ms: number): void;
}

/** What the tasks add to the activity of the BMC. */
export function activityOf({ tasks }: FakeFirmware): Partial<Activity> {
  const nameOf = (state: FirmwareTask["state"]): string | undefined => tasks.find((task) => task.state === state)?.name;
  const update = nameOf("running");
  return { ...(update && { firmwareUpdate: true, update }), ...present({ stagedUpdate: nameOf("staged") }) };
}

function planBios({ attributes, pending, registry }: FakeFirmware, settings: BiosSettings): BiosPlan {
  const differing = Object.entries(settings).filter(([name, to]) => attributes[name] !== to);
  return {
    changes: differing.map(([name, to]) => ({ name, from: attributes[name] ?? "", to })),
    invalid: differing.flatMap(([name, to]) => {
      if (!(name in attributes)) return { name, why: "is not a setting of this BIOS" };
      const isValid = registry[name]?.includes(to) ?? typeof to === typeof attributes[name];
      return isValid ? [] : { name, why: `must be ${registry[name]?.join(" or ") ?? `a ${typeof attributes[name]}`}, not "${to}"` };
    }),
    othersPending: Object.fromEntries(Object.entries(pending).filter(([name, value]) => settings[name] !== value)),
  };
}

/** The firmware port of a simulated machine. */
export function createFakeFirmwarePort(machine: FakeMachine, bmc: FakeBmc, clock: Clock, timeline: Timeline): Firmware {
  const { firmware, name } = machine;
  const read = async <Result>(result: () => Result): Promise<Result> => {
    bmc.answered("firmware");
    return structuredClone(result());
  };
  const requireIdle = (operation: string): void => {
    if (firmware.tasks.some(({ state }) => state === "running" || state === "staged"))
      throw new DeviceError("LO_BMC_BUSY", { target: name, operation, effect: "none" }, "a job is unfinished");
  };
  const versionIn = (sha256: string): string => {
    const version = firmware.images.get(sha256);
    if (version === undefined) throw new RefusedError(`The image does not have the checksum ${sha256}`);
    return version;
  };

  const receive = (component: FirmwareComponent, version: string): void => {
    const { fault, flashMs, plans, staged } = firmware;
    const id = `JID_${timeline.now()}`;
    const show = (state: FirmwareTask["state"]): void => {
      const task: FirmwareTask = { id, kind: "update", name: `Firmware Update: ${component}`, state, raw: state };
      if (fault !== "hides-task") firmware.tasks = [...firmware.tasks.filter((other) => other.id !== id), task];
    };
    const flash = (): void => {
      staged[component] = undefined;
      show("running");
      firmware.writesUntil = timeline.now() + flashMs;
      if (component === "bmc") bmc.silence(flashMs);
      timeline.after(flashMs, () => {
        show("done");
        // A BMC that restarts forgets its tasks.
        if (component === "bmc") firmware.tasks = [];
        if (fault === "no-effect") return;
        if (component === "bmc") machine.bmc.identity = { ...machine.bmc.identity, firmware: version };
        else {
          Object.assign(firmware.attributes, firmware.attributesOfNewBios);
          firmware.bios = version;
        }
      });
    };
    show("running");
    firmware.writesUntil = fault === "never-ends" ? Number.POSITIVE_INFINITY : timeline.now() + flashMs;
    if (fault === "never-ends") return;
    timeline.after(flashMs, () => {
      if (fault === "task-fails") return show("failed");
      if (plans[component].activation === "automatic") return flash();
      show(component === "bios" ? "staged" : "done");
      staged[component] = flash;
      if (fault === "restarts-host") machine.goDown("firmware");
    });
  };

  return {
    running: () => read(() => present({ model: machine.bmc.identity.model, bios: firmware.bios, bmc: machine.bmc.identity.firmware })),
    tasks: () => read(() => firmware.tasks),
    findTask: ({ before, kind }) =>
      read(() => firmware.tasks.find((task) => task.kind === kind && !before.some(({ id }) => id === task.id))),
    bios: () => read(() => ({ attributes: firmware.attributes, pending: firmware.pending, messages: [] })),
    planBios: (settings) => read(() => planBios(firmware, settings)),
    async planUpdate({ component, sha256 }) {
      versionIn(sha256);
      return read(() => firmware.plans[component]);
    },
    async update(permit, { component, sha256 }, onProgress) {
      admit(permit, name, "flash");
      const version = versionIn(sha256);
      const { bytes, needsHostOff } = firmware.plans[component];
      requireIdle("flash");
      const receipt = await bmc.write(permit, "flash", () => {
        if (!machine.node.unschedulable) machine.violations.push(`${name} got an image while it took pods`);
        if (needsHostOff && machine.power() === "on") machine.violations.push(`${name} got an image while it was on`);
        firmware.writesUntil = timeline.now() + firmware.uploadMs;
        timeline.after(firmware.uploadMs, () => receive(component, version));
      });
      for (const quarter of [1, 2, 3, 4]) {
        await clock.sleep(firmware.uploadMs / 4, permit.signal);
        onProgress?.({ sentBytes: (bytes * quarter) / 4, totalBytes: bytes });
      }
      return receipt;
    },
    async setBios(permit, settings) {
      admit(permit, name, "set-bios");
      requireIdle("set-bios");
      return bmc.write(permit, "set-bios", () => {
        for (const change of planBios(firmware, settings).changes) firmware.pending[change.name] = change.to;
      });
    },
  };
}
