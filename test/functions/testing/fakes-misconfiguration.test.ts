import { expect, test } from "vitest";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";

const minutes = 60_000;
const running = { stage: "running", ready: true, unmet: [] };

function misconfigured(line, name = "w") {
  const clock = createFakeTime().clock();
  const controlPlanes = ["a", "b", "c"].map((name) => ({ name, role: "control-plane" }));
  const world = createFakeWorld(clock, { machines: [{ name: "w" }, ...controlPlanes] });
  const box = world.machine(name);
  const good = box.system.configuration;
  box.system.configuration = `${good}${line}\n`;
  return {
    world,
    box,
    talos: world.ports.talos.of(name),
    ready: async () => (await world.ports.cluster.node(name)).ready,
    pass: (ms) => clock.sleep(ms),
    correct() {
      box.system.configuration = good;
    },
    async reboot() {
      box.goDown("firmware");
      await clock.sleep(3 * minutes);
    },
  };
}

test("an unknown kubelet flag silences the Node until it is removed", async () => {
  const { correct, pass, ready, talos } = misconfigured("badKubeletFlag: max-pod");
  await pass(minutes);
  expect(await ready()).toBe("unknown");
  expect(await talos.status()).toMatchObject({ stage: "running", ready: false });
  expect((await talos.services()).at(-1).message).toContain("unknown flag: --max-pod");
  correct();
  expect(await talos.status()).toEqual(running);
});

test("a wrong address silences Talos too", async () => {
  const { correct, pass, ready, talos } = misconfigured("badAddress: 10.9.9.9");
  await pass(minutes);
  expect([await ready(), (await talos.presence()).is]).toEqual(["unknown", "silent"]);
  correct();
  expect(await talos.status()).toEqual(running);
});

test.for([
  ["badEtcdFlag: listen-metric-urls", "a", true, "etcd not healthy", []],
  ["badFile: /etc/multipath.conf", "w", false, "kubelet not running", ["writeUserFiles"]],
])("%s and its correction take effect only at boot", async ([line, name, isReady, reason, errors]) => {
  const { box, correct, reboot, talos } = misconfigured(line, name);
  expect(await talos.status()).toEqual(running);
  await reboot();
  correct();
  expect(box.isReady()).toBe(isReady);
  expect(await talos.status()).toMatchObject({ stage: "booting", unmet: expect.arrayContaining([{ name: "services", reason }]) });
  expect((await talos.bootErrors()).map(({ name }) => name)).toEqual(errors);
  await reboot();
  expect(await talos.status()).toEqual(running);
});

test("an extension without its configuration keeps Talos booting, and Talos reboots after 70 minutes", async () => {
  const { box, correct, pass, reboot, talos } = misconfigured("unconfiguredExtension: nut-client");
  await reboot();
  expect(await talos.status()).toEqual({ ...running, stage: "booting" });
  await pass(72 * minutes);
  expect([box.kernel(), box.isReady()]).toEqual(["w-boot-3", true]);
  correct();
  expect(await talos.status()).toEqual(running);
});

test("a volume fails at the next boot, which continues when the configuration is corrected", async () => {
  const { correct, reboot, talos } = misconfigured("badVolume: EPHEMERAL");
  expect(await talos.status()).toEqual(running);
  await reboot();
  expect(await talos.bootErrors()).toMatchObject([{ name: "EPHEMERAL", message: "block dev type mismatch: xfs != luks" }]);
  correct();
  expect(await talos.status()).toEqual(running);
});
