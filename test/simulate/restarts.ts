import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import type { Kind } from "./happenings.ts";
import { type requestInvariants, takesAway } from "./invariants.ts";
import { ago } from "./story.ts";

/** The kernel's `panic` of Talos. */
const panicMs = 10_000;
/** Servers whose boot outlasts the least patience. */
const slowBoots: Readonly<Record<string, number>> = { "worker-2": 80_000, "worker-3": 150_000 };

/** Each machine's boot time at its drill, and when it last began a restart that must go undisturbed. */
const usualMs = new WeakMap<FakeMachine, number>();
const restarts = new WeakMap<FakeMachine, { readonly at: number; readonly until: number }>();

/** Call this before the drills. */
export function prepareRestarts(world: FakeWorld): void {
  for (const box of world.machines()) {
    box.host.bootMs = slowBoots[box.name] ?? box.host.bootMs;
    usualMs.set(box, box.host.bootMs);
  }
}

const wayOf = (nth: number) => (nth % 2 === 0 ? "firmware" : "kexec");

/** Machines that come back without help. */
export const byThemselves = {
  "panics and restarts": {
    weight: 1,
    happen({ observed, world }, { machine, nth }) {
      const box = world.machine(machine);
      if (!box.isReady()) return;
      const at = observed.now();
      const bootMs = (usualMs.get(box) ?? 0) / (wayOf(nth) === "kexec" ? 2 : 1);
      observed.failed(machine);
      box.panic(panicMs, wayOf(nth));
      const isOptedIn = box.facts.cutRestarting && wayOf(nth) === "firmware";
      if (observed.except("cut-restarting", isOptedIn)) return;
      restarts.set(box, { at, until: at + panicMs + bootMs + box.host.readyMs });
    },
    tell: ({ machine, nth }) => `the kernel of ${machine} panics, and it restarts by itself (${wayOf(nth)})`,
  },
} satisfies Record<string, Kind>;

export const restartInvariants: typeof requestInvariants = {
  "a machine that restarts by itself in its usual time is never cut"({ at, function: name, machine, verb }, { world }) {
    const restart = restarts.get(world.machine(machine));
    if (name !== "node-lost" || !takesAway.has(verb) || !restart || at > restart.until) return undefined;
    return `${verb} reaches ${machine} ${ago(at - restart.at)} after its panic, and it needs ${ago(restart.until - restart.at)} to return`;
  },
};
