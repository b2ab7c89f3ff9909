import { expect, onTestFinished, test } from "vitest";
import { steadyClock } from "#events/testing/mod.ts";
import { reads, simulated } from "#test/contracts/power/rig.ts";
import { powerContract } from "#test/contracts/power.ts";
import { eventually } from "#test/eventually.ts";
import { createHost } from "#test/lab/host.ts";
import { createWolCard } from "#test/lab/wol.ts";
import { configured, permitFor, secret } from "./configured.ts";

async function rig(state: "on" | "off", more: { secureOn?: Uint8Array; password?: string; macs?: string[] } = {}) {
  const clock = steadyClock(100);
  const host = createHost({ name: "w1", clock, power: state, bootMs: 1000, macs: ["00:11:22:33:44:55"] });
  const card = await createWolCard({ host, ...more });
  onTestFinished(() => card.close());
  const bmc = { kind: "wol", address: "127.0.0.1", port: card.port, ...(more.password && { secureOn: secret }) };
  const powers = configured({ w1: { macs: more.macs ?? host.macs, bmc } }, { clock, password: more.password ?? "", hosts: [host] });
  return { host, card, power: powers.of("w1") };
}

powerContract(
  "wake-on-lan",
  async (state) => {
    const { host, power } = await rig(state);
    return simulated(host, { power, expecting: () => power, permit: permitFor, close: power.close });
  },
  { cannot: ["off", "graceful-off", "prove-off", "reset", "boot-once", "identity"] },
);

test("a machine that hangs does not read off", async () => {
  const { host, power } = await rig("on");
  host.faults.hang = true;
  expect(await power.state()).toEqual({ state: "unknown", seems: "off", raw: "unknown (no sign of life)" });
});

test("a machine wakes although two packets are lost, whichever of its cards listens", async () => {
  const { card, power } = await rig("off", { macs: ["00:11:22:33:44:55", "00:11:22:33:44:56"] });
  card.faults.lose = 2;
  await power.on(permitFor("power-on"));
  await reads(power, "on");
  await eventually(() => expect(card.packets.map((packet) => packet.at(-1))).toEqual([0x55, 0x55, 0x55, 0x56, 0x56, 0x56]));
});

test.each([
  ["01:02:03:04:05:ff", [1, 2, 3, 4, 5, 255]],
  ["192.168.1.1", [192, 168, 1, 1]],
])("a card with the SecureOn password %s wakes", async (password, bytes) => {
  const { card, power } = await rig("off", { password, secureOn: Uint8Array.from(bytes) });
  const { answer } = await power.on(permitFor("power-on"));
  await reads(power, "on");
  expect(card.packets[0]).toHaveLength(102 + bytes.length);
  expect(answer).not.toContain(password);
});

test("a machine whose address nobody knows is not taken for silent", async () => {
  const powers = configured({ w1: { macs: ["00:11:22:33:44:55"], bmc: { kind: "wol" } } }, { clock: steadyClock(1), password: "" });
  await expect(powers.of("w1").state()).rejects.toThrow("its address is not known");
});

test("the configuration takes several machines on one broadcast address, but none without a MAC or with a wrong SecureOn password", () => {
  const load = (machines: Record<string, object>) => () => configured(machines, { clock: steadyClock(1), password: "hunter2" });
  const [one, two] = ["55", "56"].map((last) => ({ macs: [`00:11:22:33:44:${last}`], bmc: { kind: "wol" } }));
  expect(load({ a: { ...one }, b: { ...two } })).not.toThrow();
  expect(load({ a: { bmc: { kind: "wol" } } })).toThrow("Wake-on-LAN needs the MAC address");
  expect(load({ a: { ...one, bmc: { kind: "wol", secureOn: secret } } })).toThrow("This is not a SecureOn password");
});
