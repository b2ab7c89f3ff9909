import type { Inventory } from "#adapters/inventory/port.ts";
import type { TranscriptApi } from "#adapters/operator/port.ts";
import type { DriverOptions, PowerDriver } from "#adapters/power/driver.ts";
import { drivers, portOf } from "#adapters/power/drivers.ts";
import type { Powers } from "#adapters/power/port.ts";
import { isTranscribed, type Tap } from "#adapters/power/transcript.ts";
import { hourMs, LightsoutError, UnsupportedError, withinOr } from "#events";
import type { MachineConfig } from "../schema/schema.ts";
import { readChecks } from "./checks.ts";
import { createStepWatcher, type Device } from "./drill-steps.ts";
import { createRecorder, type Recorder, type TestedBmc } from "./recorder.ts";

/** Records the BMCs of machines while they are drilled. It only listens, so a drill sends the same requests with and without it. */
export interface DrillTranscripts extends TranscriptApi {
  readonly tap: Tap;
  /** The same powers, whose acts become steps of the transcripts. */
  watch<All extends Powers>(powers: All): All;
}

interface Recording {
  readonly id: string;
  readonly bmc: TestedBmc;
  readonly recorder: Recorder;
  readonly startedAt: number;
  readonly reading: Promise<void>;
  /** Absent until the first readings have ended. */
  watch?: (power: Device) => Device;
}

/** A drill may wait a day for its approval, and then run for four hours. */
const lifetimeMs = 30 * hourMs;
/** Clients and proxies give up on a longer request. */
const replyMs = 20_000;

export function createDrillTranscripts(
  inventory: Inventory,
  options: DriverOptions & { readonly machines: readonly MachineConfig[] },
): DrillTranscripts {
  const { clock, machines } = options;
  const machineOf = (name: string): MachineConfig => {
    const known = inventory.machine(name);
    return machines.find((machine) => machine.name === known.name) as MachineConfig;
  };
  const recordings = new Map<string, Recording>();
  const current = (machine: string): Recording | undefined => {
    const recording = recordings.get(machine);
    if (!recording || clock.mono() - recording.startedAt < lifetimeMs) return recording;
    recordings.delete(machine);
    return undefined;
  };

  const start = (name: string, id: string): Recording => {
    const machine = machineOf(name);
    const bmc = testedBmcOf(machine);
    const recorder = createRecorder(clock);
    const reading = readOnce(machine, bmc, recorder, options).then(() => {
      recording.watch = createStepWatcher(recorder);
    });
    const recording: Recording = { id, bmc, recorder, reading, startedAt: clock.mono() };
    recordings.set(name, recording);
    return recording;
  };

  return {
    tap(machine) {
      const recording = current(machine);
      return recording?.watch && recording.recorder;
    },
    watch: (powers) => ({
      ...powers,
      of(...[machine, why]: Parameters<Powers["of"]>) {
        const power = powers.of(machine, why);
        return current(machine)?.watch?.(power) ?? power;
      },
    }),
    async startTranscript(machine, id) {
      const known = current(machine);
      const recording = known?.id === id ? known : start(machine, id);
      await withinOr(clock, replyMs, recording.reading, undefined);
      return recording.watch !== undefined;
    },
    async endTranscript(name, id) {
      const { node, serial, uuid, macs } = machineOf(name);
      const recording = current(name);
      if (recording?.id !== id) {
        throw new LightsoutError("LO_TRANSCRIPT_UNKNOWN", `${name} has no transcript with this id`, {
          hint: "A restart, a reload or a newer transcript ends a transcript. Repeat the drill with --transcript",
        });
      }
      recordings.delete(name);
      const known = { names: [name, node ?? name], serials: serial ? [serial] : [], uuids: uuid ? [uuid] : [], macs };
      const recorded = recording.recorder.recorded();
      const { anonymise } = await import("./anonymise/anonymise.ts");
      return anonymise(recorded, { source: "drill", bmc: recording.bmc, known });
    },
  };
}

function testedBmcOf({ bmc, name }: MachineConfig): TestedBmc {
  if (bmc && isTranscribed(bmc.kind)) return { ...bmc, port: portOf(bmc) } as TestedBmc;
  throw new UnsupportedError(name, "a transcript", "only Redfish, IPMI and Intel AMT can be recorded", { hint: "Omit --transcript" });
}

/** Reads with a login of its own, because the server's driver has cached the responses that a replay needs first. */
async function readOnce(machine: MachineConfig, bmc: TestedBmc, recorder: Recorder, options: DriverOptions): Promise<void> {
  const opened = (drivers[bmc.kind] as PowerDriver).open({ ...options, tap: () => recorder });
  const power = recorder.watch(opened.create(machine, bmc));
  try {
    for (const check of readChecks) await recorder.check(check, { power, clock: options.clock });
  } finally {
    await power.close();
    await opened.close?.();
  }
}
