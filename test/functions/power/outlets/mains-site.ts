import { expect } from "vitest";
import type { Ports } from "#functions/shared/define/define.ts";
import { createFakeUps, type FakeMachine, type FakeMachineOptions } from "#functions/testing/mod.ts";
import { minutes, type Site, startSite } from "../../scaling/site.ts";
import { policy } from "../../ups/closet.ts";

export const machine = "box";
/** A machine that has only a plug, and one that has a BMC and two power supplies. */
export const pi = { withoutBmc: true, outlets: 1 };
export const server = { outlets: 2 };

export interface FedSite extends Site {
  readonly box: FakeMachine;
  readonly other: FakeMachine;
  /** What has reached the machine since the site began, or since its drill. */
  sent(): string[];
  /** Gives an order for the machine. */
  order(type: string, more?: object): Promise<string>;
  /** Waits until the run asks, and returns the question. */
  question(run: string): Promise<string>;
  /** Says yes to the run's question, and returns how it ends. */
  agreed(run: string): Promise<string>;
  /** How the run ends, and why. */
  result(run: string): Promise<string>;
  /** Lets the machine hang, and returns its recovery. */
  lose(): Promise<string>;
}

/** Three machines under all functions and watchers, of which `box` has outlets. Only the pool `workers` scales. */
export async function startFed(
  options: Partial<FakeMachineOptions>,
  drilled?: "drilled",
  supplies: Ports["supplies"] = [],
): Promise<FedSite> {
  const reached: string[] = [];
  const site = await startSite({
    machines: [{ name: machine, pool: "edge", ...options }, ...["other", "third"].map((name) => ({ name, pool: "edge" }))],
    supplies,
    scale: { idle: "10h" },
    onReached: ({ machine: to, verb }) => void (to === machine && reached.push(verb)),
  });
  site.world.api.watchMs = 5000;
  const result = async (run: string) => `${(await site.ended(run)) === "parked" ? "parked: " : ""}${(await site.summary(run))?.reason}`;
  const fed: FedSite = Object.assign(site, {
    box: site.world.machine(machine),
    other: site.world.machine("other"),
    sent: () => reached,
    order: (type: string, more = {}) => site.say(type, { machine, ...more }),
    result,
    async question(run: string) {
      await site.until("a question", async () => (await site.summary(run))?.status === "asking");
      return (await site.summary(run))?.reason ?? "";
    },
    async agreed(run: string) {
      await fed.question(run);
      await site.answer(run, true);
      return result(run);
    },
    lose() {
      fed.box.hang();
      return site.running("node-lost", machine);
    },
  });
  await site.clock.sleep(minutes);
  if (drilled) expect(await fed.agreed(await fed.order("drill-requested"))).toMatch(/^ok/);
  reached.length = 0;
  return fed;
}

/** Like `startFed`, with a UPS that feeds `box` and has it switched off after two minutes on battery. */
export async function startOnUps(options: Partial<FakeMachineOptions>, drilled?: "drilled") {
  const device = createFakeUps();
  const supply = { name: "eaton", device, feeds: new Set([machine]), off: [{ pools: ["edge"], after: "2m" }], back: policy.back } as const;
  const site = await startFed(options, drilled, [supply]);
  return { ...site, device };
}

/** Whether each outlet of the machine is on. */
export const outletsOf = ({ outlets }: FakeMachine): boolean[] => outlets.map((outlet) => outlet.isOn());

/** One outlet of the machine. */
export function outletOf({ outlets }: FakeMachine, index = 0) {
  const outlet = outlets[index];
  if (!outlet) throw new Error(`it has no outlet ${index}`);
  return outlet;
}

/** Whether the machine serves, and nothing is left on it. */
export const serves = (box: FakeMachine): boolean => box.isReady() && !box.node.unschedulable && box.node.taintedAt === undefined;
