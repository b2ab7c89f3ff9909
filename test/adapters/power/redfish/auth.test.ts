import { afterEach, beforeEach, expect, test } from "vitest";
import type { BmcRequest } from "#test/lab/redfish-service.ts";
import { createRig, type Rig, rejection, verdict } from "./rig.ts";

let rig: Rig;
beforeEach(async () => {
  rig = await createRig();
});
afterEach(() => rig.close());

const isLogin = ({ method, path }: BmcRequest) => method === "POST" && path.endsWith("/Sessions");
const logins = () => rig.bmc.requests.filter(isLogin).length;

test("reads and acts share one session, which is closed at the end", async () => {
  const power = rig.power();
  await power.state();
  await power.state();
  await power.off(rig.permit("force-off"), "hard");
  expect(logins()).toBe(1);
  expect(rig.bmc.sessions()).toBe(1);
  await power.close();
  expect(rig.bmc.sessions()).toBe(0);
});

test.each([404, 405])("uses Basic if the BMC answers %i for sessions", async (status) => {
  rig.bmc.intercept = (request) => (isLogin(request) ? { status } : undefined);
  expect((await rig.power().state()).state).toBe("on");
  expect(logins()).toBe(1);
});

test("uses Basic if the service has no session collection", async () => {
  const root = { Systems: { "@odata.id": "/redfish/v1/Systems" } };
  rig.bmc.intercept = ({ method, path }) => (method === "GET" && path === "/redfish/v1/" ? { status: 200, body: root } : undefined);
  expect((await rig.power().state()).state).toBe("on");
  expect(logins()).toBe(0);
});

test("uses Basic if the session table is full (RAC0218), without another login", async () => {
  const others = Array.from({ length: 8 }, () => rig.power());
  for (const other of others) await other.state();
  const before = logins();
  const power = rig.power();
  expect((await power.state()).state).toBe("on");
  await power.state();
  expect(logins() - before).toBe(1);
  expect(rig.bmc.requests.at(-1)?.headers.authorization).toMatch(/^Basic /);
});

test("never uses Basic after a session has worked", async () => {
  const power = rig.power();
  await power.state();
  rig.bmc.expireSessions();
  rig.bmc.intercept = (request) => (isLogin(request) ? { status: 404 } : undefined);
  expect(await verdict(power.state())).toBe("LO_BMC_REFUSED, none");
  expect(rig.bmc.requests.filter(({ headers }) => headers.authorization !== undefined)).toEqual([]);
});

test("does not use Basic if auth is session", async () => {
  rig.bmc.intercept = (request) => (isLogin(request) ? { status: 404 } : undefined);
  expect(await verdict(rig.power({ auth: "session" }).state())).toBe("LO_BMC_REFUSED, none");
});

test("never opens a session if auth is basic", async () => {
  expect((await rig.power({ auth: "basic" }).state()).state).toBe("on");
  expect(logins()).toBe(0);
});

test.each(["auto", "basic"] as const)("tries no further login after one was rejected (%s)", async (auth) => {
  const power = rig.power({ auth, password: "wrong-password" });
  expect(await verdict(power.state())).toBe("LO_BMC_AUTH, none");
  rig.asked();
  expect(await verdict(power.state())).toBe("LO_BMC_LOCKED, none");
  expect(await verdict(power.off(rig.permit("force-off"), "hard"))).toBe("LO_BMC_LOCKED, none");
  expect(rig.asked()).toEqual([]);
});

test("logs in again once for a read if the session has ended", async () => {
  const power = rig.power();
  await power.state();
  rig.bmc.expireSessions();
  expect((await power.state()).state).toBe("on");
  expect(logins()).toBe(2);
});

test("does not log in again and again if the BMC never accepts its own token", async () => {
  rig.bmc.intercept = ({ method, path }) => (method === "GET" && path !== "/redfish/v1/" ? { status: 401 } : undefined);
  expect(await verdict(rig.power().state())).toBe("LO_BMC_AUTH, none");
  expect(logins()).toBe(2);
});

test("promise 10: an act whose session ends before the write does not log in again: no effect, one request", async () => {
  const power = rig.power();
  await power.state();
  rig.asked();
  const permit = rig.permit("force-off", { gate: async () => rig.bmc.expireSessions() });
  expect(await verdict(power.off(permit, "hard"))).toBe("LO_BMC_AUTH, none");
  const asked = rig.asked();
  expect(asked.filter((line) => line.startsWith("POST"))).toEqual([
    "POST /redfish/v1/Systems/System.Embedded.1/Actions/ComputerSystem.Reset",
  ]);
  expect((await power.off(rig.permit("force-off"), "hard")).did).toBe("sent");
});

test("tries a changed password once more and then never again", async () => {
  const power = rig.power();
  await power.state();
  rig.bmc.changePassword("something-else");
  expect(await verdict(power.state())).toBe("LO_BMC_AUTH, none");
  expect(await verdict(power.state())).toBe("LO_BMC_LOCKED, none");
  expect(logins()).toBe(2);
});

test("reports a factory password that must be changed", async () => {
  const body = { error: { "@Message.ExtendedInfo": { MessageId: "Base.1.8.PasswordChangeRequired", Message: "Change it" } } };
  rig.bmc.intercept = (request) => (isLogin(request) ? { status: 403, body } : undefined);
  expect(await rejection(rig.power().state())).toMatchObject({ code: "LO_BMC_AUTH", hint: expect.stringContaining("factory password") });
});

test("never shows the password in an error, even if the BMC repeats it", async () => {
  const power = rig.power();
  await power.state();
  rig.bmc.intercept = ({ path }) =>
    path.includes("Reset") ? { status: 400, body: { error: { code: "X.1.Y", message: "calvin-and-hobbes is not good" } } } : undefined;
  const error = await rejection(power.off(rig.permit("force-off"), "hard"));
  expect(error).toMatchObject({ message: expect.stringContaining("*** is not good") });
  expect(JSON.stringify([error, (error as Error).stack, String((error as Error).cause)])).not.toContain("calvin");
});
