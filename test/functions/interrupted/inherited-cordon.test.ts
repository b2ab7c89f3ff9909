// `everywhere.test.ts` fails if a runbook that acts has no story, so these tests cover every such runbook.
import { expect, test } from "vitest";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { play } from "./play.ts";
import { machine, stories, type Told } from "./stories.ts";

/** Makes the run `earlier` an unverified change whose kernel module does not load. */
const withBrokenChange = (ports) => ({
  ...ports,
  history: {
    ...ports.history,
    unverifiedChange: async (_, runs) => (runs.includes("earlier") ? { run: "earlier", daemonSets: [], unapplied: [] } : undefined),
  },
  talos: {
    ...ports.talos,
    of: (...which) => ({ ...ports.talos.of(...which), unappliedSettings: async () => ({ modules: ["zfs"], parameters: [] }) }),
  },
});

/** Plays a story whose machine the run `earlier` has left cordoned. */
async function playCordoned(story: Told) {
  let box: FakeMachine;
  let bootBefore: string;
  const played = await play({
    ...story,
    async prepare(stage) {
      await story.prepare?.(stage);
      box = stage.world.machines().find(({ name }) => name === machine) ?? stage.world.machine("cp-02");
      bootBefore = box.kernel();
      box.did.uncordon = 0;
      const cordon = { kind: "cordon", machine: box.name, undo: "" };
      // A sleep or a power-off has inherited the cordon, and passes it on.
      const { left } = await stage.worker.runtime.ledger.change(box.name, (entry) => {
        const { obligations = [], run = "earlier" } = entry.left ?? {};
        return {
          ...entry,
          left: { run, before: ["earlier"], obligations: [cordon, ...obligations.filter(({ kind }) => kind !== "cordon")] },
        };
      });
      Object.assign(box.node, { unschedulable: true, cordonedBy: `test/${left.run}` });
    },
  });
  const journals = await played.tell();
  played.end();
  return { box, journals, hasRejoined: box.kernel() !== bootBefore && box.isReady() };
}

test.for(Object.entries(stories))("%s removes an inherited cordon only from a verified machine", async ([, story]) => {
  const { box, hasRejoined, journals } = await playCordoned({ ...story, adapt: withBrokenChange });
  expect([box.did.uncordon, box.node.exists && !box.node.unschedulable], journals).toEqual([0, false]);
  if (!hasRejoined && !journals.includes("look for an unverified change")) return;
  expect(journals).toContain("could not apply kernel module zfs");
  const healthy = await playCordoned(story);
  expect(healthy.box.node.unschedulable, healthy.journals).toBe(false);
});

test("a recovery whose power-on is declined keeps an inherited cordon", async () => {
  const lost = stories["node-lost"];
  const prepare = (stage) => {
    stage.world.machine(machine).press("off");
    return lost.prepare(stage);
  };
  const { box, journals } = await playCordoned({ ...lost, prepare, isRefused: true });
  expect([journals, box.node.unschedulable]).toEqual([expect.stringContaining("finished denied"), true]);
});
