import { expect, test } from "vitest";
import { callsNamed, callsOf, replay } from "./recordings.ts";
import { rejection, verdict } from "./rig.ts";

test.each([
  ["while the control plane runs", true],
  ["after the only control plane froze", false],
  ["with the control plane still frozen, and HAProxy", true],
])("KubePrism %s can connect: %s, and the worker stays ready", async (scene, connects) => {
  const { machine } = await replay(callsNamed("kubeprism-1.13", `KubePrism status ${scene}`, "machine status"));
  expect([await machine.reachesApi(), (await machine.status()).ready]).toEqual([connects, true]);
});

test("the member that survives two others loses its leader, and finds it again", async () => {
  const etcdAt = async (...times: string[]) => (await replay(callsNamed("two-frozen-1.13", ...times))).machine.etcd;
  const [before, during, after] = [await etcdAt("-2 s"), await etcdAt("30 s", "76 s"), await etcdAt("434 s")];
  const { leader, member } = await before.status();
  expect(leader).toBe(member);
  expect(await during.status()).toMatchObject({ member, leader: undefined, learner: false, errors: ["etcdserver: no leader"] });
  expect(await verdict(during.members())).toBe("LO_TALOS_REFUSED, none");
  expect(await after.status()).toMatchObject({ leader, errors: [] });
  expect((await after.members()).map(({ name }) => name)).toEqual(["cp3", "cp2", "cp1"]);
});

test("a control plane that boots answers before its etcd does", async () => {
  const machineAt = async (time: string) => (await replay(callsNamed("control-plane-boot-1.13", time))).machine;
  const [booting, running] = [await machineAt("118 s"), await machineAt("138 s")];
  expect(await booting.status()).toMatchObject({ stage: "booting", unmet: [{ name: "services" }, { name: "nodeReady" }] });
  expect(await rejection(booting.etcd.status(AbortSignal.timeout(100)))).toBeInstanceOf(Error);
  expect(await running.status()).toMatchObject({ stage: "running", ready: false });
  expect(await running.etcd.status()).toMatchObject({ leader: expect.any(String), errors: [] });
});

test("after a reset, a machine in maintenance mode shows its identity and version", async () => {
  const { maintenance } = (await replay(callsOf("after-reset-1.13"), { maintenance: true })).machine;
  expect(await maintenance.status()).toMatchObject({ stage: "maintenance", ready: true });
  expect(await maintenance.system()).toMatchObject({ serial: "SN-w1", uuid: "a1234521-89ab-cdef-a123-456789000021" });
  expect(await maintenance.version()).toMatchObject({ tag: "v1.13.9" });
});
