import { expect, test } from "vitest";
import { DeviceError, sourceOfRun, stableId } from "#events";
import { workloadsAmong, workloadsText } from "#functions/shared/rules/upgrade/rollout-workloads.ts";
import { placedPod } from "#functions/testing/pod-view.ts";
import { bios, startFirmwareSite } from "../firmware/site.ts";
import { shows } from "../rig.ts";

const names = ["w-01", "w-02", "w-03"];
const version = "v1.14.0";
const local = (name: string, more = {}) => ({ name, owner: `StatefulSet/${name}`, irreplaceable: "local-volume", ...more });

async function startSite(pods) {
  const { box, rig } = await startFirmwareSite({ bios }, { names });
  box.pods = pods;
  rig.world.configs.patches.set("w-01", ["label: a"]);
  const questionOf = async (run: string) => {
    await rig.until("it asks", async () => (await rig.summary(run))?.status === "asking");
    return (await rig.summary(run)).reason;
  };
  const approve = async (type = "rollout-requested", data: object = { version, machines: ["w-01", "w-02"] }) => {
    const run = await rig.say(type, data);
    const ask = await questionOf(run);
    await rig.answer(run, true);
    await rig.until("the first machine starts", async () => (await rig.runsOf("w-01")).length > 0);
    return { run, ask, child: (await rig.runsOf("w-01"))[0].run };
  };
  return { box, rig, approve, questionOf };
}

test.for([
  ["rollout-requested", { version, ask: true }],
  ["config-rollout-requested", { reboot: true }],
  ["firmware-rollout-requested", {}],
])("%s lists the local volumes and Jobs of its machines, and does not ask again", async ([type, data]) => {
  const { approve, box, rig } = await startSite([local("db"), { name: "train-0", owner: "Job/train" }, { name: "web" }]);
  rig.world.machine("w-02").pods = [local("elsewhere")];
  const { ask, run } = await approve(type, { ...data, machines: ["w-01"] });
  expect(ask.match(/default\/[\w/]+/g)).toEqual(["default/StatefulSet/db", "default/Job/train"]);
  expect([await rig.ended(run), box.pods]).toEqual(["ok", []]);
});

test("a change without a reboot lists no workloads", async () => {
  const { approve } = await startSite([local("db")]);
  expect((await approve("config-rollout-requested", {})).ask).not.toContain("default/");
});

test.for([
  [{ irreplaceable: "pet" }, "default/db"],
  [{ notSafeToEvict: true }, "Stop them and continue?"],
  [{ blockedBy: "db" }, "Override the budget?"],
])("a listed workload keeps the question for a pod with %o", async ([more, question]) => {
  const { approve, box, questionOf } = await startSite([local("db", more), local("db", { name: "plain" })]);
  expect(await questionOf((await approve()).child)).toContain(question);
  expect(box.pods).toHaveLength(2);
});

test("a plan says that the pods could not be listed, and then covers none", async () => {
  const { approve, questionOf, rig } = await startSite([local("db")]);
  const error = new DeviceError("LO_CLUSTER_UNREACHABLE", { target: "pods", operation: "list", effect: "none" }, "no answer");
  rig.world.ports.cluster.podsByMachine = () => Promise.reject(error);
  const { ask, child } = await approve();
  expect(ask).toMatch(/workloads are unknown.*no answer/);
  expect(await questionOf(child)).toContain("default/db");
});

test("a request that copies the source and id of a rollout's event is not covered", async () => {
  const { approve, rig } = await startSite([local("db")]);
  rig.world.machine("w-02").pods = [local("db")];
  const { run } = await approve();
  const copied = { source: sourceOfRun("test", run), id: stableId(run, "upgrade w-02") };
  const sender = { origin: "operator", actor: "operator", ingress: "http" };
  const { runs } = await rig.worker.accept({ type: "upgrade-requested", data: { machine: "w-02", version }, ...copied, ...sender });
  await shows(rig, runs[0], "Stop them and continue?");
  expect(rig.world.machine("w-02").pods).toHaveLength(1);
});

test("the lists of 10,000 machines are bounded, and count the workloads that they do not cover", () => {
  const pods = Array.from({ length: 10_000 }, (_, at) => [local(`db-${at}`), { name: "train", owner: `Job/train-${at}` }]);
  const workloads = workloadsAmong(pods.flat().map(placedPod));
  expect(JSON.stringify(workloads).length).toBeLessThan(50_000);
  expect(workloadsText({ workloads }).match(/\d+ more/g)).toEqual(["997 more", "9997 more", "8997 more"]);
});
