import { expect, test } from "vitest";
import type { Happening } from "./happenings.ts";
import { happening, type Kept } from "./kept.ts";
import { withSick } from "./sick-kept.ts";
import { type History, simulate } from "./simulation.ts";

const kept = (defect: string, invariant: string, site: Partial<History>, happenings: readonly Happening[]): Kept => ({
  defect,
  invariant,
  seed: 1,
  days: 0.02,
  machines: 10,
  processes: 1,
  happenings,
  ...site,
});

const machine = "worker-3";
const panic = (at: number): Happening => happening(at, "panics and restarts", machine);
const neverCut = "a machine that restarts by itself in its usual time is never cut";

/** Second failures during a recovery, and attempts that were cancelled halfway. Each once broke its invariant. */
const mended: readonly Kept[] = [
  kept("a recovery cuts a reboot after a return that an outage of the API has hidden", neverCut, { restarts: true }, [
    panic(600),
    happening(700, "the API is away", machine, 200),
    panic(860),
  ]),
  kept("a recovery cuts a reboot after a return while Lightsout was down", neverCut, { restarts: true }, [
    panic(600),
    happening(700, "a worker dies", machine, 160),
    panic(800),
  ]),
  kept("a recovery that a guard has delayed cuts a reboot after a return that it has missed", neverCut, { restarts: true }, [
    happening(500, "freeze", machine, 700),
    happening(600, "is cut off", machine, 500),
    happening(1050, "the API is away", machine, 140),
    panic(1140),
  ]),
  kept("a revival that was cancelled is repeated", "mains are cut once for one silence of a BMC", { outlets: true, days: 0.03 }, [
    happening(300, "its BMC dies", machine),
    happening(301, "cancel without mains", machine),
    happening(302, "revive, agreed", machine),
    happening(1200, "on", machine),
    happening(1800, "cancel", machine),
    happening(1900, "revive, agreed", machine),
  ]),
  kept(
    "a GPU repair repeats a power cycle with an unknown outcome",
    "no way to restart is tried twice for one fault of a GPU",
    { gpus: true },
    [
      happening(300, "a GPU fails", "worker-1", 2400, 5),
      happening(800, "its BMC is slow", "worker-1", 900),
      happening(900, "hangs", "worker-1"),
      happening(901, "cancel at its power-on", "worker-1"),
      happening(1082, "its BMC is silent", "worker-1", 300),
    ],
  ),
];

test.each(mended)("mended: $defect", async (history) => {
  const { story, violations } = await simulate(history);
  expect(violations, story.join("\n")).toEqual([]);
});

test("the operator fences a machine with a dead disk, and its taint goes when it starts again", async () => {
  const happenings = [
    happening(300, "its disk dies", "worker-1", 7200),
    happening(300, "off --fence", "worker-2"),
    happening(900, "presses its button", "worker-2"),
  ];
  const { story, violations } = await simulate(withSick(happenings, { days: 0.03 }));
  const told = story.join("\n");
  expect(violations, told).toEqual([]);
  expect(told).toContain("$ lightsout power off worker-1 --fence");
  expect(told).toContain("started untaint for worker-2");
});
