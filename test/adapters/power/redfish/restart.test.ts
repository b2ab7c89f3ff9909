import { expect, onTestFinished, test } from "vitest";
import { parseConfig } from "#config/load.ts";
import { createPowers } from "#config/wire/powers.ts";
import { systemClock as clock } from "#events";
import { createHost } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { permitFor } from "../ipmi/rig.ts";

const password = `\${env:PW}`;

/** One BMC with both protocols, whose only account is root. */
async function start(keys: (ipmiPort: number) => object = (ipmiPort) => ({ ipmiPort })) {
  const host = createHost({ name: "m1", clock });
  const about = { host, clock, user: "root", password: "secret" };
  const redfish = await createRedfishBmc({ ...about, personality: "dell", role: "Administrator" });
  const faults = { isFlashing: false };
  const ipmi = await createIpmiBmc({
    ...about,
    refuses: ({ cmd, netFn }) => (faults.isFlashing && netFn === 6 && cmd === 1 ? 0xd1 : undefined),
  });
  const bmc = { kind: "redfish", address: "127.0.0.1", port: redfish.port, user: "root", password, ...keys(ipmi.port) };
  const text = JSON.stringify({ machines: { m1: { uuid: host.identity.uuid, bmc } } });
  const { machines } = parseConfig(text, { file: "lightsout.yaml", folder: "/", env: { PW: "secret" } });
  const powers = createPowers({ machines, clock, pins: { get: () => undefined, set: () => undefined } });
  onTestFinished(async () => {
    await powers.close();
    await Promise.all([redfish.close(), ipmi.close()]);
  });
  const power = powers.of("m1");
  /** The result, and how many restarts have arrived over Redfish and over IPMI. */
  const restart = async () => [
    await power.resetController(permitFor("m1", "reset-controller")).then(
      ({ did }) => did,
      ({ code, effect }) => `${code}, ${effect}`,
    ),
    redfish.requests.filter(({ path }) => path.includes("Manager.Reset")).length,
    ipmi.requests.filter(({ cmd, netFn }) => netFn === 6 && cmd === 2).length,
  ];
  return { faults, host, power, redfish, restart };
}

test("Redfish is preferred, and a lost answer is not repeated over IPMI", async () => {
  const { redfish, restart } = await start();
  redfish.intercept = ({ path }) => (path.includes("Manager.Reset") ? "then-drop" : undefined);
  expect(await restart()).toEqual([expect.stringContaining("unknown"), 1, 0]);
});

test.each(["drop", "hang"] as const)("IPMI restarts a BMC whose Redfish fails (%s)", async (how) => {
  const { redfish, restart } = await start();
  redfish.intercept = () => how;
  expect(await restart()).toEqual(["sent", 0, 1]);
});

test("IPMI sends nothing during a flash, or to another machine", async () => {
  const { faults, host, redfish, restart } = await start();
  redfish.intercept = () => "drop";
  faults.isFlashing = true;
  expect(await restart()).toEqual(["LO_BMC_BUSY, none", 0, 0]);
  const other = await start();
  other.redfish.intercept = () => "drop";
  other.host.faults.reports = { uuid: host.identity.uuid.replace(/^.{8}/, "12345678") };
  expect(await other.restart()).toEqual(["LO_BMC_IDENTITY, none", 0, 0]);
});

test("a rejected password is not tried over IPMI", async () => {
  const { redfish, restart } = await start();
  redfish.changePassword("another");
  expect(await restart()).toEqual(["LO_BMC_AUTH, none", 0, 0]);
});

test.each([true, false])("the manager alone is enough only if the system was identified before: %s", async (wasRead) => {
  const { power, redfish, restart } = await start(() => ({}));
  if (wasRead) await power.state();
  redfish.intercept = ({ path }) => (path.includes("/Systems") ? { status: 500 } : undefined);
  expect(await restart()).toEqual(wasRead ? ["sent", 1, 0] : [expect.stringContaining("none"), 0, 0]);
});

test.each(["redfish", "ipmi"])("%s uses bmc.admin for the restart, and not for reads", async (kind) => {
  const { power, restart } = await start((port) => ({
    kind,
    user: "nobody",
    admin: { user: "root", password },
    ...(kind === "ipmi" && { port }),
  }));
  await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
  expect(await restart()).toEqual(kind === "ipmi" ? ["sent", 0, 1] : ["sent", 1, 0]);
});
