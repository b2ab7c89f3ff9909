import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import type { PowerDriver } from "#adapters/power/driver.ts";
import { type BmcKind, bmcKinds, drivers } from "#adapters/power/drivers.ts";
import type { Capability } from "#adapters/power/port.ts";
import { parseConfig } from "#config/load.ts";
import { createPowers } from "#config/wire/powers.ts";
import { type Clock, systemClock } from "#events";
import { createAmtBmc } from "#test/lab/amt-bmc.ts";
import { createHost, type Host } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { createProxmox } from "#test/lab/proxmox.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { type PersonalityName, personalities } from "#test/lab/redfish-personalities.ts";
import { createWolCard } from "#test/lab/wol.ts";

type Simulate = (about: {
  host: Host;
  clock: Clock;
  user: string;
  password: string;
}) => Promise<{ readonly port: number; close(): Promise<void> }>;

/** The simulated BMCs of each kind. A new driver adds its own. */
const simulated: Readonly<Record<BmcKind, readonly Simulate[]>> = {
  redfish: (Object.keys(personalities) as PersonalityName[]).map((personality) => (about) => createRedfishBmc({ ...about, personality })),
  ipmi: [createIpmiBmc],
  amt: [(about) => createAmtBmc({ ...about, settings: { agent: true } })],
  proxmox: [
    async (about) => {
      const proxmox = await createProxmox({ ...about, hosts: [about.host] });
      for (const vm of proxmox.vms) vm.ha = "started";
      return proxmox;
    },
  ],
  wol: [({ host }) => createWolCard({ host })],
};

test.each(bmcKinds)("the driver for %s declares exactly what its BMCs can do", async (kind) => {
  const found = new Set<Capability>();
  const user = kind === "proxmox" ? "root@pam!power" : "root";
  for (const simulate of simulated[kind]) {
    const host = createHost({ name: "m1", clock: systemClock });
    const bmc = await simulate({ host, clock: systemClock, user, password: "secret" });
    onTestFinished(() => bmc.close());
    const text = `machines: {m1: {macs: ["${host.macs[0]}"], bmc: {kind: ${kind}, address: 127.0.0.1, port: ${bmc.port}, spacing: 1ms, vmid: 100, user: "${user}", password: "\${env:PW}"}}}`;
    const { machines } = parseConfig(text, { file: "lightsout.yaml", folder: "/", env: { PW: "secret" } });
    const powers = createPowers({ machines, clock: systemClock, pins: { get: () => undefined, set: () => undefined } });
    onTestFinished(() => powers.close());
    for (const capability of await powers.of("m1").capabilities()) found.add(capability);
  }
  expect([...found].toSorted()).toEqual([...drivers[kind].can].toSorted());
});

test("a key that several kinds share is read in the same way, because a pool may set it for machines of all kinds", () => {
  const readers = new Map<string, z.ZodType>();
  const within = (reader: unknown): unknown =>
    reader instanceof z.ZodOptional || reader instanceof z.ZodDefault || reader instanceof z.ZodPrefault ? within(reader.unwrap()) : reader;
  for (const { keys } of Object.values<PowerDriver>(drivers)) {
    for (const [key, reader] of Object.entries(keys)) {
      expect(within(readers.get(key) ?? reader), key).toBe(within(reader));
      readers.set(key, reader);
    }
  }
  expect([...readers.keys()]).toContain("address");
});
