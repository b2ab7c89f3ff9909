import { loadFunctions } from "#config/wire/functions.ts";
import type { Policy, Scale } from "#functions/shared/rules/policy.ts";
import { type Rig, startRig } from "../rig.ts";

export const minutes = 60_000;

/** Three machines with one, two and four GPUs. */
export const mixed = [1, 2, 4].map((gpus) => ({ name: `gpu-${gpus}`, gpus }));
/** Machines with one GPU each: `gpu-1`, `gpu-2`, … */
export const alike = (length: number) => Array.from({ length }, (_, index) => ({ name: `gpu-${index + 1}`, gpus: 1 }));

export const scaleOf = ({ min = 0, ...rest }: Partial<Scale> & { min?: number } = {}): Policy["scale"] =>
  new Map([["workers", { minAt: () => min, idle: "10m", airing: "30d", drain: false, node: "delete", by: "lightsout", ...rest }]]);

export interface Site extends Rig {
  /** The machines whose power is on. */
  on(): string[];
  /** How often machines were switched on. */
  wakes(): number;
  /** The sentences of what needs a person. */
  attention(): Promise<string[]>;
  /** Why the scaler leaves the machine awake. */
  stays(machine: string): Promise<string | undefined>;
  /** Waits for an open run of a function on a machine. */
  running(name: string, machine: string): Promise<string>;
}

type Options = Parameters<typeof startRig>[0] & { scale?: Parameters<typeof scaleOf>[0] };

/** A rig with all functions and watchers, whose pool `workers` scales. */
export async function startSite({ scale, policy, ...options }: Options): Promise<Site> {
  const rig = await startRig({
    watch: true,
    ...options,
    functions: await loadFunctions(undefined),
    policy: { ...policy, scale: scaleOf(scale) },
  });
  return Object.assign(rig, {
    on: () => rig.world.machines().flatMap((machine) => (machine.power() === "on" ? machine.name : [])),
    wakes: () => rig.world.machines().reduce((sum, { did }) => sum + did.on, 0),
    attention: async () => (await rig.runtime.attention.all()).map(({ what }) => what),
    stays: async (machine: string) => (await rig.ports.capacity.of(machine)).learned.stays,
    async running(name: string, machine: string) {
      const find = async () => (await rig.worker.runs.open()).find((run) => run.function === name && run.key === machine)?.run;
      await rig.until(`${name} of ${machine}`, find);
      return (await find()) ?? "";
    },
  });
}

/** A site in which all machines that can have fallen asleep. */
export async function startAsleep(options: Options): Promise<Site> {
  const site = await startSite(options);
  await site.clock.sleep(20 * minutes);
  return site;
}
