import { expect, test } from "vitest";
import { systemClock } from "#events";
import { problem } from "#test/lab/redfish-replay.ts";
import { firmwareRig, permit } from "./firmware/rig.ts";
import { verdict } from "./rig.ts";

// github.com/DMTF/python-redfish-library/issues/160
test.each(["session", "basic"] as const)("a password is tried again a minute after each stray 401 (%s)", async (auth) => {
  let now = 0;
  const { bmc, power } = await firmwareRig("dell", { auth, clock: { ...systemClock, mono: () => now } });
  await power.state();
  for (let round = 0; round < 3; round += 1) {
    bmc.intercept = () => ({ status: 401 });
    expect(await verdict(power.state())).toBe("LO_BMC_AUTH, none");
    bmc.intercept = undefined;
    expect(await verdict(power.state())).toBe("LO_BMC_LOCKED, none");
    now += 60_000;
    expect((await power.state()).state).toBe("on");
  }
});

// github.com/bb-Ricardo/check_redfish/issues/90
test("a 401 whose body breaks off leads to a new login", async () => {
  const { bmc, power } = await firmwareRig("dell");
  await power.state();
  const expired = bmc.requests.at(-1).headers["x-auth-token"];
  const broken = { status: 401, headers: { "Content-Length": "100", Connection: "close" } };
  bmc.intercept = ({ headers }) => (headers["x-auth-token"] === expired ? broken : undefined);
  expect((await power.state()).state).toBe("on");
});

test("a session that the login names only in its body is ended", async () => {
  const { bmc, power } = await firmwareRig("dell");
  const session = "/redfish/v1/SessionService/Sessions/7";
  const login = { status: 201, headers: { "X-Auth-Token": "token" }, body: { "@odata.id": session } };
  bmc.intercept = ({ headers, method }) => (method === "POST" ? login : headers["x-auth-token"] && { status: 404 });
  await expect(power.state()).rejects.toThrow("404");
  await power.close();
  expect(bmc.requests.at(-1)).toMatchObject({ method: "DELETE", path: session });
});

test.each([
  ["ami", "needs all three properties", (boot) => Object.keys(boot).length < 3],
  ["hpe", "refuses Disabled with None", (boot) => boot.BootSourceOverrideEnabled && boot.BootSourceOverrideTarget === "None"],
] as const)("%s: an override is set and cleared on a BMC that %s", async (vendor, _, refuses) => {
  const { bmc, host, power } = await firmwareRig(vendor);
  bmc.intercept = ({ body }) => (body?.Boot && refuses(body.Boot) ? problem(400, "PropertyValueIncompatible") : undefined);
  for (const target of ["pxe", "none"] as const) {
    await power.bootOnce(permit("boot-once"), target);
    expect(host.boot).toMatchObject({ target, mode: "UEFI" });
  }
});

test("an override is never enabled without its target, and each form passes the gate", async () => {
  const { bmc, power, writes } = await firmwareRig("dell");
  bmc.intercept = ({ body }) => (body?.Boot?.BootSourceOverrideTarget ? problem(400, "PropertyValueNotInList") : undefined);
  let gates = 0;
  const counting = permit("boot-once", { gate: async () => void gates++ });
  expect([await verdict(power.bootOnce(counting, "pxe")), writes().length, gates]).toEqual(["LO_BMC_REFUSED, none", 2, 2]);
});
