import { expect, onTestFinished, test } from "vitest";
import { parseConfig } from "#config/load.ts";
import { withAttestations } from "#config/wire/attested.ts";
import { createPowers } from "#config/wire/powers.ts";
import { mainsGuard } from "#functions/guards/mains.ts";
import { listMachines } from "#functions/operator/machines.ts";
import { createRig } from "#test/adapters/power/redfish/rig.ts";
import { pi, startFed } from "#test/functions/power/outlets/mains-site.ts";
import { guardsOf, startRig } from "#test/functions/rig.ts";

/** Lists over a rack of one machine with a BMC on the wire. All that are asked for at once reach its BMC at once. */
async function rackOfOne() {
  const { asked, bmc, clock, close, host } = await createRig();
  onTestFinished(close);
  const text = `
site: test
machines:
  - name: gpu-01
    uuid: ${host.identity.uuid}
    serial: ${host.identity.serial}
    bmc: { kind: redfish, address: 127.0.0.1, port: ${bmc.port}, user: root, password: "\${env:PW}", tls: { pin: "${bmc.fingerprint()}" } }
`;
  const { machines } = parseConfig(text, { file: "lightsout.yaml", folder: "/", env: { PW: "calvin-and-hobbes" } });
  const powers = createPowers({ machines, clock, pins: { get: async () => undefined, set: async () => undefined } });
  onTestFinished(() => powers.close());
  // On a busy host, loading the driver can take longer than a list waits for a BMC.
  await powers.of("gpu-01").capabilities();
  const { runtime, world, worker } = await startRig({ machines: ["gpu-01"] });
  const { clock: now, settings, site } = runtime;
  const power = withAttestations({ powers, os: world.ports.os, settings, clock: now, site, accept: worker.accept });
  const lists = (count: number) => {
    const all = Promise.withResolvers<void>();
    let begun = 0;
    const cluster = {
      ...world.ports.cluster,
      async nodes() {
        begun += 1;
        if (begun === count) all.resolve();
        await all.promise;
        return [];
      },
    };
    const ports = { ...world.ports, cluster, power };
    const read = () =>
      listMachines(
        {
          runtime,
          runs: worker.runs,
          ports,
          drills: false,
          pinOf: async () => undefined,
          guardsOver: (sources) => guardsOf(runtime, sources),
        },
        { live: true },
      );
    return Promise.all(Array.from({ length: count }, read));
  };
  return { asked, lists };
}

test("a machine with only a plug cannot prove off, and asks before a cut, until it has passed a drill", async () => {
  const site = await startFed(pi);
  const { ports, runtime, worker } = site;
  const options = { runtime, runs: worker.runs, ports, drills: false, pinOf: async () => undefined };
  const list = listMachines({ ...options, guardsOver: () => [mainsGuard(ports)] }, { names: ["box"], live: true });
  expect((await list).machines).toMatchObject([
    { canProveOff: false, noLight: true, objections: [{ against: ["recovery", "off"], guard: "mains", says: "ask" }] },
  ]);
});

test("a hundred people who list the machines at the same time cause no more BMC requests than one", async () => {
  const { asked, lists } = await rackOfOne();
  await lists(1);
  asked();
  await lists(1);
  const byOne = asked();
  expect(byOne.length).toBeGreaterThan(0);
  const rows = await lists(100);
  expect(asked()).toEqual(byOne);
  expect(rows.map(({ machines: [row] }) => row?.powerState)).toEqual(Array(100).fill("on"));
});

test("a live list of a large fleet asks every BMC, but only 250 at a time", async () => {
  const { clock, ports, runtime, worker } = await startRig({ machines: Array.from({ length: 300 }, (_, index) => `m${index}`) });
  const asked = { now: 0, most: 0, all: 0 };
  const state = async () => {
    Object.assign(asked, { now: asked.now + 1, most: Math.max(asked.most, asked.now + 1), all: asked.all + 1 });
    await clock.sleep(100);
    asked.now -= 1;
    return { state: "on", raw: "On" } as const;
  };
  const power = { of: (machine: string) => ({ ...ports.power.of(machine), state }) };
  const options = { runtime, runs: worker.runs, ports: { ...ports, power }, drills: false, pinOf: async () => undefined };
  await listMachines({ ...options, guardsOver: () => [] }, { live: true });
  expect(asked).toEqual({ now: 0, most: 250, all: 300 });
});
