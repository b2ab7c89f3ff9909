import { expect, test } from "vitest";
import driftCheck from "#functions/drift/drift-check.ts";
import driftRepair from "#functions/drift/drift-repair.ts";
import { readVersions } from "#functions/drift/probes/machine-versions.ts";
import { viewFleet } from "#functions/operator/fleet-view.ts";
import { createStories, headlineOf } from "#functions/operator/story.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import recover from "#functions/recovery/recover.ts";
import { readFacts } from "#functions/shared/fleet/read-facts.ts";
import { statusOf } from "#functions/shared/fleet/status.ts";
import { traitsById } from "#functions/shared/rules/traits.ts";
import rollout from "#functions/upgrade/rollout.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { lost, rack, startRig } from "#test/functions/rig.ts";

async function site() {
  const rig = await startRig({ machines: rack, functions: [nodeLost, recover, powerCycle, upgrade, rollout, driftCheck, driftRepair] });
  const { runtime, runs } = rig.worker;
  const sources = { runtime, runs, ports: rig.world.ports };
  const tell = createStories(runtime, runs);
  const ended = async (run: string) => {
    await rig.until("it has ended", async () => (await rig.summary(run))?.status === "finished");
    return tell((await rig.summary(run)) as never);
  };
  const versions = async (name: string) => {
    const facts = (await readFacts(sources, await viewFleet(sources, [name])))(rig.world.ports.inventory.machine(name));
    return (await readVersions(sources))(facts, statusOf(facts));
  };
  return { ...rig, runs, ended, versions };
}

test("an order is told with who gave it and why, and a loss with what was seen", async () => {
  const rig = await site();
  expect(await rig.ended(await rig.say("power-cycle", { machine: "gpu-03", reason: "new firmware" }))).toEqual({
    cause: { is: "person", by: "alice", reason: "new firmware", text: "requested by alice: new firmware" },
    says: "gpu-03 was power-cycled",
  });
  const { cause, says } = await rig.ended(await lost(rig));
  expect(cause.text).toMatch(/lost/);
  expect(says).toBe("gpu-02 was recovered: it was power-cycled");
});

test("a machine that serves is not said to have been lost because somebody has ordered its recovery", async () => {
  const rig = await site();
  expect((await rig.ended(await rig.say("recovery-requested", { machine: "gpu-02" }))).says).toBe(
    "gpu-02 was not recovered: its Node is Ready, so it was not power-cycled. If it hangs anyway: lightsout power cycle gpu-02 --hard",
  );
});

test("a stored recovery that names no result is not said to have recovered its machine", () => {
  const summary = { function: "node-lost", key: "w-1", status: "finished", reason: "ok", event: { type: "node-lost" } };
  expect(headlineOf(summary, traitsById([nodeLost]))).toBe("node-lost for w-1 has finished");
});

test("a run whose key is its function's name says that name once", () => {
  const summary = { function: "nightly", key: "nightly", status: "finished", reason: "ok", event: { type: "nightly" } };
  expect(headlineOf(summary, traitsById([]))).toBe("nightly has finished");
});

test("an upgrade names its versions, and one that touched nothing says so", async () => {
  const rig = await site();
  const says = async (type: string, data: object) => (await rig.ended(await rig.say(type, data))).says;
  expect(await says("rollout-requested", {})).toBe(`The cluster was not upgraded: All ${rack.length} already run v1.13.9`);
  expect(await says("upgrade-requested", { machine: "gpu-02" })).toBe("gpu-02 was not upgraded: it already runs Talos v1.13.9");
  expect(await says("upgrade-requested", { machine: "gpu-02", version: "v1.14.0" })).toBe("gpu-02 was upgraded: Talos v1.13.9 to v1.14.0");
  // Scripts compare this with `ok`.
  expect((await rig.runsOf("gpu-02")).map(({ reason }) => reason)).toContain("ok");
});

test("another version than the declared one is said in words, and its report carries the cause of the comparison", async () => {
  const rig = await site();
  expect(await rig.versions("gpu-02")).toEqual({
    talos: { running: "v1.13.9", declared: "v1.13.9" },
    kubernetes: { running: "v1.36.3", declared: "v1.36.3" },
  });
  await rig.ended(await rig.say("upgrade-requested", { machine: "gpu-02", version: "v1.14.0" }));
  expect((await rig.versions("gpu-02")).drift).toBe("runs Talos v1.14.0, but v1.13.9 is declared");

  const check = await rig.say("drift-check-requested", { machine: "gpu-02" });
  expect((await rig.ended(check)).says).toContain("gpu-02 runs Talos v1.14.0 (declared: v1.13.9)");
  const repair = async () => (await Array.fromAsync(rig.runs.newest("gpu-02"))).find((run) => run.function === "drift-repair");
  await rig.until("it is reported", async () => (await repair()) !== undefined);
  expect(await rig.ended((await repair())?.run ?? "")).toMatchObject({
    cause: { is: "run", by: "alice", parent: check, text: "part of drift-check, requested by alice" },
    says: "gpu-02 was not changed: it runs Talos v1.14.0 (declared: v1.13.9)",
  });
});
