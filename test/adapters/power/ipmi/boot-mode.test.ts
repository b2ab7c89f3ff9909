import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "#events";
import { createHost } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { configured, permitFor, secret } from "../configured.ts";

const [clock, password] = [systemClock, "c0rrect-horse"];
const keys = { kind: "ipmi", address: "127.0.0.1", user: "lightsout", password: secret };

test.each([
  [undefined, "UEFI"],
  ["uefi", "UEFI"],
  ["legacy", "Legacy"],
])("with bootMode %s a boot override asks for %s", async (bootMode, mode) => {
  const host = createHost({ name: "w1", clock });
  const bmc = await createIpmiBmc({ host, clock, user: keys.user, password });
  onTestFinished(() => bmc.close());
  const powers = configured({ w1: { uuid: host.identity.uuid, bmc: { ...keys, port: bmc.port, bootMode } } }, { clock, password });
  await powers.of("w1").bootOnce(permitFor("boot-once"), "pxe");
  expect(host.boot).toMatchObject({ target: "pxe", mode });
});

test("another word for the mode is refused", () => {
  expect(() => configured({ w1: { bmc: { ...keys, bootMode: "bios" } } }, { clock, password })).toThrow("Use legacy");
});
