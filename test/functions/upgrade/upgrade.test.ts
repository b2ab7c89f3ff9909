import { expect, test } from "vitest";
import { UnsupportedError } from "#events";
import rebuild from "#functions/install/rebuild.ts";
import { defineFunction, powerCycle } from "#functions/mod.ts";
import drill from "#functions/power/drill.ts";
import { cordon } from "#functions/shared/steps/service.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { lastOf, type Rig, startRig, untouched } from "../rig.ts";

const to = "v1.14.0";
const trio = ["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const }));
const start = (machines: Parameters<typeof startRig>[0]["machines"] = ["gpu-01", { name: "gpu-02", gpus: 2 }, ...trio]) =>
  startRig({ machines, etcd: true, functions: [upgrade] });
const ask = (rig: Rig, machine: string, more: object = {}) => rig.say("upgrade-requested", { machine, version: to, ...more });
const runs = (rig: Rig, machine: string) => rig.world.machine(machine).system.running?.version;
const serves = (rig: Rig, machine: string) => !rig.world.machine(machine).node.unschedulable && rig.world.machine(machine).isReady();

test("a worker is drained, upgraded with its own schematic, restarted by kexec and serves again", async () => {
  const rig = await start();
  const box = rig.world.machine("gpu-02");
  box.pods = [{ name: "train-0", owner: "StatefulSet/train" }];
  const schematic = box.system.running?.schematic;
  const run = await ask(rig, "gpu-02");
  expect(await rig.ended(run)).toBe("ok");
  expect(box.system.running).toEqual({ version: to, schematic });
  expect(box.did).toMatchObject({ upgrade: 1, reboot: 1, drain: 1, cordon: 1, uncordon: 1, off: 0, on: 0, wipe: 0 });
  expect(serves(rig, "gpu-02")).toBe(true);
  expect(rig.world.violations()).toEqual([]);
});

test("without a version in the request the declared version is installed, and a machine that already runs it is left alone", async () => {
  const rig = await start();
  rig.world.configs.declare("gpu-01", { version: to });
  expect(await rig.ended(await rig.say("upgrade-requested", { machine: "gpu-01" }))).toBe("ok");
  expect(runs(rig, "gpu-01")).toBe(to);
  expect(await rig.ended(await rig.say("upgrade-requested", { machine: "gpu-01" }))).toBe("ok");
  expect(rig.world.machine("gpu-01").did).toMatchObject({ upgrade: 1, reboot: 1, cordon: 1 });
});

test("a version that only starts by kexec is detected by a cold restart", async () => {
  const rig = await start();
  const { badVersions } = rig.world.machine("gpu-01").system.faults;
  badVersions.set(to, "needs-kexec");
  const run = await ask(rig, "gpu-01", { cold: true });
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("not upgraded (lost)");
  expect(await lastOf(rig, run)).toContain("lightsout power cycle gpu-01 --hard");
  expect(rig.world.machine("gpu-01").did).toMatchObject({ upgrade: 1, reboot: 1, off: 0, on: 0 });
});

test("a version that does not come up is rolled back, reported, and not tried again unless a person confirms it", async () => {
  const rig = await start();
  const box = rig.world.machine("gpu-01");
  box.system.faults.badVersions.set(to, "crashes");
  const run = await ask(rig, "gpu-01");
  expect(await rig.ended(run)).toBe("failed");
  expect(await lastOf(rig, run)).toContain("gpu-01 rolled back: v1.14.0 did not come up, so it runs v1.13.9");
  expect(runs(rig, "gpu-01")).toBe("v1.13.9");
  expect(serves(rig, "gpu-01")).toBe(true);
  const again = await ask(rig, "gpu-01");
  expect(await rig.ended(again)).toBe("refused");
  expect(await lastOf(rig, again)).toContain("did not come up with this version");
  expect(box.did.upgrade).toBe(1);
  box.system.faults.badVersions.clear();
  expect(await rig.ended(await ask(rig, "gpu-01", { confirm: "gpu-01" }))).toBe("ok");
  expect(runs(rig, "gpu-01")).toBe(to);
});

test("a restart that is refused because another sequence runs leaves the upgrade installed for the next boot, and says so", async () => {
  const rig = await start();
  rig.world.machine("gpu-01").system.faults.sequences = { end: "lost", seen: "none of its events was seen" };
  const run = await ask(rig, "gpu-01");
  expect(await rig.ended(run)).toBe("parked");
  expect((await rig.lines(run)).join("\n")).toContain("boot id unchanged");
  expect(runs(rig, "gpu-01")).toBe("v1.13.9");
});

test("control planes: the leadership is transferred, etcd keeps its majority, and only one goes down at a time", async () => {
  const rig = await start();
  const asked = await Promise.all(trio.map(({ name }) => ask(rig, name)));
  for (const run of asked) expect(await rig.ended(run)).toBe("ok");
  expect(trio.map(({ name }) => runs(rig, name))).toEqual([to, to, to]);
  expect(rig.world.violations()).toEqual([]);
  expect((await rig.lines(asked[0] ?? "")).join("\n")).toMatch(/hand on the leadership of etcd/);
});

test.each([
  ["a minor version would be skipped", { talos: "v1.12.11" }, undefined, "would skip minor versions"],
  ["the target is older", { talos: "v1.14.0" }, "v1.13.9", "older than"],
  ["the image does not support its GPUs", { gpus: 2 }, undefined, "no NVIDIA extension"],
])("refuses before anything is done: %s", async (_, machine, version, why) => {
  const rig = await start([{ name: "gpu-01", ...machine }, ...trio]);
  if ("gpus" in machine) rig.world.configs.declare("gpu-01", { extensions: ["siderolabs/iscsi-tools"] });
  const run = await ask(rig, "gpu-01", version === undefined ? {} : { version });
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain(why);
  expect(rig.world.machine("gpu-01").did).toMatchObject({ cordon: 0, upgrade: 0, reboot: 0 });
});

test("changes nothing while storage is not healthy or does not answer", async () => {
  const rig = await start();
  rig.world.storage.healthy = false;
  const run = await ask(rig, "gpu-01");
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain("storage is not healthy");
  expect(rig.world.machine("gpu-01").did.cordon).toBe(0);
});

test("a machine below Talos 1.13 restarts by itself and is asked only once", async () => {
  const rig = await start([{ name: "gpu-01", talos: "v1.11.6" }, ...trio]);
  const { system } = rig.world.machine("gpu-01");
  system.configuration = system.configuration?.replace(/v1\.36\.\d+/g, "v1.34.1");
  expect(await rig.ended(await ask(rig, "gpu-01", { version: "v1.12.11" }))).toBe("ok");
  expect(rig.world.machine("gpu-01").did).toMatchObject({ upgrade: 1, reboot: 0 });
  expect(runs(rig, "gpu-01")).toBe("v1.12.11");
});

/** A rig in which `gpu-01` has no BMC. */
async function withoutBmc(functions: Parameters<typeof startRig>[0]["functions"] = [upgrade]) {
  const rig = await startRig({ machines: ["gpu-01", "gpu-02", ...trio], etcd: true, functions });
  const { power } = rig.world.ports;
  const { of } = power;
  Object.assign(power, {
    of(name: string) {
      if (name === "gpu-01") throw new UnsupportedError(name, "power", "it has no BMC", { hint: "Give it a bmc in lightsout.yaml" });
      return of(name);
    },
  });
  return rig;
}

test("a machine without a BMC is upgraded too: its Node identifies it, and Talos restarts it", async () => {
  const rig = await withoutBmc();
  expect(await rig.ended(await ask(rig, "gpu-01"))).toBe("ok");
  expect(runs(rig, "gpu-01")).toBe(to);
  expect(serves(rig, "gpu-01")).toBe(true);
});

test.each([
  ["rebuild-requested", rebuild],
  ["drill-requested", drill],
])("%s of a machine without a BMC is refused before anybody is asked, and the reason says what to configure", async (type, spec) => {
  const rig = await withoutBmc([spec]);
  const run = await rig.say(type, { machine: "gpu-01" });
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain("it has no BMC. Give it a bmc in lightsout.yaml");
  expect(rig.world.machine("gpu-01").did).toEqual(untouched);
});

test("a function that needs more than the machine has is refused before its first act", async () => {
  const emptying = defineFunction(
    {
      id: "emptying",
      on: powerCycle,
      uses: ["inventory", "cluster"],
      acts: ["cordon", "reset"],
      certain: ["reset"],
      timeout: "1h",
    },
    async ({ event, step, ports }) => cordon(event.data.machine, step, ports),
  );
  const rig = await withoutBmc([emptying]);
  const run = await rig.say("power-cycle", { machine: "gpu-01" });
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain(
    "the request to cordon gpu-01 was refused by identity: gpu-01: power is not available: it has no BMC",
  );
  expect(rig.world.machine("gpu-01").did).toEqual(untouched);
});

test("with a talosconfig that may not upgrade, the machine is not taken out of service", async () => {
  const rig = await start();
  const { talos } = rig.world.ports;
  Object.assign(talos, { credential: () => ({ ...rig.world.ports.talos.credential, roles: ["os:operator"] }) });
  const run = await ask(rig, "gpu-02");
  expect(await rig.ended(run)).toBe("refused");
  expect(await lastOf(rig, run)).toContain("An upgrade needs the Talos role os:admin, and the talosconfig has os:operator");
  expect(rig.world.machine("gpu-02").did).toEqual(untouched);
});
