import { expect, test } from "vitest";
import { clusterless } from "#adapters/cluster/clusterless.ts";
import { createMemoryStore, systemClock } from "#events";
import { createGpus } from "#functions/gpus/controllers/gpus.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { createRig } from "./rig.ts";

async function start(roles?: readonly string[]) {
  const rig = await createRig(roles && { roles });
  const { ports } = createFakeWorld(createFakeTime().clock(), { machines: [{ name: "m1", gpus: 2 }] });
  const cluster = roles ? ports.cluster : clusterless;
  const gpus = createGpus({
    store: createMemoryStore({ clock: systemClock }),
    clock: systemClock,
    ports: { ...ports, cluster, talos: rig.talos },
  });
  const counts = async () =>
    (await gpus.inspect("m1")).faults.flatMap(({ signs }) => signs.map(({ code, count }) => `${count} of ${code}`));
  return { ...rig, gpus, counts };
}

test("over the wire each Xid is counted once, whatever the machine's clock says and however much its kernel has dropped", async () => {
  const { counts, gpus, host } = await start();
  host.kernelLog.skewMs = -50 * 365 * 86_400_000;
  host.nvidia.logXid(119);
  expect(await counts()).toEqual(["1 of 119"]);
  host.kernelLog.skewMs = 0;
  expect(await counts()).toEqual(["1 of 119"]);
  host.kernelLog.size = 5;
  for (const more of [3, 4]) {
    for (let count = 0; count < more; count += 1) host.nvidia.logXid(119, { process: `job-${more}-${count}` });
    await counts();
  }
  expect(await counts()).toEqual(["8 of 119"]);
  const [fault] = (await gpus.of("m1")).faults;
  expect(fault).toMatchObject({ uuid: host.nvidia.cards[0]?.uuid, serial: host.nvidia.cards[0]?.serial });
  expect(Date.now() - (fault?.openedAt ?? 0)).toBeLessThan(86_400_000);
});

test("a role that may not ask for the boot id sees faults too", async () => {
  const { counts, host } = await start(["os:reader"]);
  host.nvidia.logXid(48);
  expect(await counts()).toEqual(["1 of 48"]);
});
