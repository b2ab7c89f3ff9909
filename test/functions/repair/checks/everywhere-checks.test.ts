import { expect, test } from "vitest";
import { createIncidents } from "#events/state/incidents.ts";
import { createLedger } from "#events/state/ledger.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import check from "#functions/repair/check.ts";
import { createRestrictions } from "#functions/shared/fleet/restrictions.ts";
import { checksRecord } from "#functions/shared/records/checks.ts";
import { passingChecks } from "#functions/testing/checks.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { machine, notTheSameLookAgain } from "../../everywhere.ts";
import { guardsOf, untouched } from "../../rig.ts";
import { load } from "./checks.ts";

const job = { ...load, when: ["recovery"], within: "20s" };

/** Crashes the instance at every point from the first call of `from`. */
async function crashFrom(from: string, spec, faults: object) {
  const scenario = {
    world(clock, store) {
      const world = createFakeWorld(clock, { machines: ["gpu-01", { name: machine, checks: [job] }, "gpu-03"], patience: "60s" });
      world.api.checks = { ...passingChecks(), jobMs: 5000, ...faults };
      if (spec === nodeLost) {
        world.machine(machine).hang();
        void createIncidents(store).open(machine, "seen to go", clock.now());
      }
      const restrictions = createRestrictions({ store, inventory: world.ports.inventory, now: () => clock.now() });
      return { store, box: world.machine(machine), jobs: world.api.checks.jobs, ports: { ...world.ports, restrictions } };
    },
    ports: ({ ports }) => ports,
    guards: guardsOf,
    data: { machine },
  };
  const isNew = notTheSameLookAgain(1);
  let hasBegun = false;
  const at = (point) => {
    hasBegun ||= point.label.includes(from);
    return hasBegun && isNew(point);
  };
  const histories = await crashEverywhere(spec, scenario, () => undefined, { at });
  expect(histories.length).toBeGreaterThan(3);
  return histories;
}

test.for([
  ["passes", {}, { status: "ok", isOut: false, result: { is: "passed" } }],
  ["fails", { failing: new Map([["load", "too hot"]]) }, { status: "failed", isOut: true, result: { is: "failed" } }],
  ["does not start", { pending: "ImagePullBackOff" }, { status: "failed", isOut: false, result: { is: "not-started" } }],
] as const)("a Job that %s after a recovery runs once and has one result, wherever the instance crashes", async ([, faults, expected]) => {
  for (const { hit, status, world } of await crashFrom("untaint", nodeLost, faults)) {
    const { box, jobs, store } = world;
    const { quarantine } = await createLedger(store).of(machine);
    expect([status, box.did.off, box.did.on], hit?.label).toEqual([expected.status, 1, 1]);
    expect([box.node.unschedulable, quarantine !== undefined], hit?.label).toEqual([expected.isOut, expected.isOut]);
    expect(jobs, hit?.label).toMatchObject([{ wasCordoned: true, isRemoved: true }]);
    expect((await store.kv.get("seen", checksRecord.key(machine)))?.value.results, hit?.label).toMatchObject([expected.result]);
  }
});

test("a Job that the cluster rejects is refused before the cordon, wherever the instance crashes", async () => {
  for (const { hit, status, world } of await crashFrom("tryJob", check, { refusesJobs: true }))
    expect([status, world.box.did, world.jobs], hit?.label).toEqual(["refused", untouched, []]);
});
