import { expect, test } from "vitest";
import { problem } from "#test/lab/redfish-replay.ts";
import { logsOf, ref, sample } from "#test/lab/redfish-samples.ts";
import { permitTo, replayed } from "./replayed.ts";

const isLogin = ({ method, url }) => method === "POST" && url.pathname.endsWith("/Sessions");
/** Gives the answers in turn to the requests that fit, and then lets all through. */
const inTurn =
  (fits, ...answers) =>
  (request) =>
    fits(request) ? answers.shift() : undefined;

const passing = [
  [400, "CreateLimitReachedForResource"],
  [401, "SessionLimitExceeded"],
  [403, "SessionLimitExceeded"],
  [403, "MaxSessionsReached"],
  [403, "ResourceExhaustion"],
  [400, "GeneralError"],
  [400, "LoginAttemptDelayed"],
  [429, "GeneralError"],
  [500, "InternalError"],
  [503, "ServiceTemporarilyUnavailable"],
];

test.each(["auto", "session"].flatMap((auth) => passing.map((one) => [...one, auth])))(
  "a login that gets %i %s once locks nothing (%s)",
  async (status, key, auth) => {
    const { bmc, power } = await replayed(sample(), { auth });
    bmc.intercept = inTurn(isLogin, problem(status, key));
    await power.state().catch((error) => expect(error.code).toMatch(/BUSY|REFUSED/));
    expect((await power.off(permitTo("force-off"), "hard")).did).toBe("sent");
  },
);

test.each([
  [400, "UnauthorizedLoginAttempt"],
  [400, "GeneralError"],
  [401, "NoValidSession"],
])("a wrong password that gets %i %s is not tried again", async (status, key) => {
  const { bmc, power } = await replayed(sample(), { password: "wrong" });
  bmc.intercept = (request) => (isLogin(request) ? problem(status, key) : undefined);
  await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
  await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_LOCKED" });
});

test("a BMC without a free session and without Basic is tried again", async () => {
  const { bmc, power } = await replayed(sample());
  const full = inTurn(isLogin, problem(400, "SessionLimitExceeded"), problem(400, "SessionLimitExceeded"));
  bmc.intercept = (request) => (request.headers.authorization ? problem(401, "NoValidSession") : full(request));
  await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_BUSY" });
  expect((await power.state()).state).toBe("on");
});

test("a login follows Retry-After, three times at most", async () => {
  const busy = problem(503, "GeneralError", { "retry-after": "1" });
  const { bmc, power } = await replayed(sample());
  bmc.intercept = inTurn(isLogin, ...Array(5).fill(busy));
  await expect(power.state()).rejects.toMatchObject({ code: "LO_BMC_BUSY" });
  expect((await power.state()).state).toBe("on");
});

const accepted = { status: 202, headers: { location: "/redfish/v1/Monitor" } };
const withTask = (monitor) => (request) =>
  request.method === "PATCH" ? accepted : request.url.pathname.endsWith("Monitor") ? monitor : undefined;

test.each([
  [problem(409, "ResourceInUse"), "409 ResourceInUse"],
  [{ status: 200, body: { TaskState: "Exception", Messages: [{ Message: "A job is pending." }] } }, "Exception: A job is pending."],
  [problem(404, "ResourceMissingAtURI"), "reads back Disabled None"],
])("an override whose task ends with %j fails with the reason", async (monitor, reason) => {
  const { bmc, power } = await replayed(sample());
  bmc.intercept = withTask(monitor);
  await expect(power.bootOnce(permitTo("boot-once"), "pxe")).rejects.toMatchObject({
    message: expect.stringContaining(reason),
    effect: "unknown",
  });
});

test("a resource that has changed since it was read is written with its new ETag", async () => {
  const { at, bmc, power } = await replayed(sample({ "@odata.etag": 'W/"1"' }));
  const matches = [];
  bmc.intercept = ({ headers, method }) => {
    if (method === "PATCH" && matches.push(headers["if-match"]) === 1) at("Systems/1")["@odata.etag"] = 'W/"2"';
  };
  await power.bootOnce(permitTo("boot-once"), "pxe");
  expect(matches).toEqual(['W/"1"', 'W/"2"']);
});

test.each([
  { error: { message: "The maximum number of user sessions is reached." } },
  { error: { "@Message.ExtendedInfo": [{ MessageID: "Base.0.10.SessionLimitExceeded" }] } },
  { Type: "ExtendedError.0.9.6", Messages: [{ MessageID: "Base.0.10.CreateLimitReachedForResource" }] },
])("a full table of sessions is no wrong password in the spelling %j", async (body) => {
  const { bmc, power } = await replayed(sample());
  bmc.intercept = inTurn(isLogin, { status: 403, body });
  expect((await power.state()).state).toBe("on");
});

test.each(
  ["basic", "session"].flatMap((auth) =>
    [401, 503].flatMap((status) => ["Managers/1", "Chassis", "Accounts", "Audit"].map((part) => [part, status, auth])),
  ),
)("%s that answers %i costs only its own reading (%s)", async (part, status, auth) => {
  const recording = sample({ LogServices: ref("Systems/1/LogServices") }, logsOf("Systems/1", { SEL: [{ Message: "a" }], Audit: [] }));
  recording.resources["/redfish/v1"].AccountService = ref("Accounts");
  const { bmc, power } = await replayed(recording, { auth });
  bmc.intercept = ({ url }) => (url.pathname.includes(part) ? problem(status, "GeneralError") : undefined);
  expect(await power.capabilities()).toContain("off");
  expect((await power.identity()).serial).toBe("SAMPLE0001");
  expect((await power.about()).macs).toEqual([]);
  expect(await power.eventLog()).toMatchObject([{ message: "a" }]);
  expect((await power.off(permitTo("force-off"), "hard")).did).toBe("sent");
});
