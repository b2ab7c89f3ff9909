import { expect, test } from "vitest";
import { encodeToken } from "#events";
import { cluster, endOf, inService } from "../../clusters.ts";
import { question, questions } from "../../reload.ts";

/** A machine hung when the run asked whether to wipe it. A person restarted it, and nobody has answered for 12 hours. */
async function backWhileAsked() {
  const rig = await cluster();
  rig.box.hang();
  await rig.clock.sleep(60_000);
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await question(rig, run);
  rig.box.press("off");
  rig.box.press("on", 15_000);
  await rig.clock.sleep(12 * 3_600_000);
  return { rig, run };
}

test("a machine that was dead when the question was asked, and serves again, is drained before it is wiped", async () => {
  const { rig, run } = await backWhileAsked();
  expect(rig.box.isReady()).toBe(true);
  rig.box.pods = [{ name: "train-0", owner: "StatefulSet/train" }];
  await rig.answer(run, true);
  await rig.until("it asks again", async () => (await questions(rig, run)).length === 2);
  expect(await question(rig, run)).toContain("Pods on it: default/train-0");
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.box.did).toMatchObject({ drain: 1 });
});

test("storage that is not healthy keeps a machine on that was dead when the question was asked", async () => {
  const { rig, run } = await backWhileAsked();
  Object.assign(rig.world.storage, { healthy: false, why: "HEALTH_WARN: 1 osd down" });
  await rig.answer(run, true);
  await rig.until("it asks again", async () => (await questions(rig, run)).length === 2);
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "refused" });
  expect(rig.box.did.wipe).toBe(0);
});

test("a control plane whose etcd member has another id since the question leaves etcd before it is wiped", async () => {
  const rig = await cluster();
  const { etcd } = rig.world;
  const run = await rig.say("rebuild-requested", { machine: "cp-02" });
  await question(rig, run);
  const before = etcd.of("cp-02");
  if (!before) throw new Error("it is a member");
  etcd.remove(before, "leave");
  etcd.came();
  await rig.until("it is a voter again", () => etcd.of("cp-02")?.learner === false);
  expect(etcd.of("cp-02")?.id).not.toBe(before.id);
  await rig.answer(run, true);
  await rig.until("it asks again", async () => (await questions(rig, run)).length === 2);
  expect(await question(rig, run)).toContain(`Its etcd member ${etcd.of("cp-02")?.id} will be removed`);
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.world.violations()).toEqual([]);
});

test("a control plane that was no member when the question was asked, and is one now, leaves etcd before it is wiped", async () => {
  const rig = await cluster();
  const { etcd } = rig.world;
  const before = etcd.of("cp-02");
  if (!before) throw new Error("it is a member");
  etcd.remove(before, "leave");
  const run = await rig.say("rebuild-requested", { machine: "cp-02" });
  await question(rig, run);
  etcd.came();
  await rig.until("it is a voter again", () => etcd.of("cp-02")?.learner === false);
  await rig.answer(run, true);
  await rig.until("it asks again", async () => (await questions(rig, run)).length === 2);
  expect(await question(rig, run)).toContain(`Its etcd member ${etcd.of("cp-02")?.id} will be removed`);
  await rig.answer(run, true);
  expect(await endOf(rig, run)).toMatchObject({ status: "ok" });
  expect(rig.world.violations()).toEqual([]);
});

test("a dead machine that comes back during a freeze after the yes is asked about again, and a no leaves it in service", async () => {
  const rig = await cluster();
  rig.box.hang();
  await rig.clock.sleep(60_000);
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await question(rig, run);
  await rig.say("freeze-requested", { reason: "wait" });
  await rig.answer(run, true);
  await rig.clock.sleep(60_000);
  rig.box.press("off");
  rig.box.press("on", 15_000);
  await rig.clock.sleep(3_600_000);
  await rig.say("freeze-released", {});
  await rig.until("it asks again", async () => (await questions(rig, run)).length === 2);
  await rig.answer(run, false);
  expect(await endOf(rig, run)).toMatchObject({ status: "denied" });
  expect(rig.box.writes).toEqual([]);
  await inService(rig);
});

test("a machine that somebody switches on during a freeze in the middle of its rebuild is not wiped", async () => {
  const rig = await cluster();
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  await rig.answer(run, true);
  await rig.until("it is off", () => rig.box.power() === "off");
  await rig.say("freeze-requested", { reason: "wait" });
  await rig.clock.sleep(600_000);
  expect(rig.world.netboot.isArmed("gpu-02")).toBe(false);
  rig.box.press("on");
  await rig.clock.sleep(600_000);
  await rig.say("freeze-released", {});
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("Somebody powered gpu-02 on") });
  expect(rig.box.did.wipe).toBe(0);
});

test("the question says if a rebuild installs an older Talos, and is asked for a disposable machine too", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  rig.world.configs.declare("gpu-02", { version: "v1.13.2" });
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  expect(await question(rig, run)).toContain("This version is older than v1.13.9");
});

test("a dead machine whose Node was deleted counts with the version that its Talos last reported", async () => {
  const rig = await cluster({ worker: { disposable: true } });
  await rig.runtime.store.kv.put("seen", encodeToken("gpu-02"), { presence: "ours", boot: { bootId: "one", version: "v1.14.0" } }, 0);
  rig.box.hang();
  rig.box.node.exists = false;
  await rig.clock.sleep(60_000);
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  expect(await question(rig, run)).toContain("This version is older than v1.14.0");
});

test("a rebuild does not install an older kubelet", async () => {
  const rig = await cluster();
  rig.world.configs.declare("gpu-02", { kubernetes: "v1.35.0" });
  const run = await rig.say("rebuild-requested", { machine: "gpu-02" });
  expect(await endOf(rig, run)).toMatchObject({ status: "refused", reason: expect.stringContaining("would install the older v1.35.0") });
});
