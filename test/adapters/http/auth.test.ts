import { describe, expect, it } from "vitest";
import { createToken, type Role } from "#adapters/http/mod.ts";
import { tokenDigest } from "#adapters/http/token.ts";
import { createFakeTime } from "#events/testing/mod.ts";
import { finishedFact, parkedFact } from "./operator.ts";
import { bearer, createRig, roles, tokens } from "./rig.ts";

/** Every route, a request that succeeds on it, and who may make it. A route that is missing here fails the test below. */
const matrix: readonly {
  route: string;
  path?: string;
  body?: unknown;
  least: Role | "nobody";
  status?: number;
}[] = [
  { route: "POST /v1/events", body: { type: "node-lost", data: { machine: "r740-01" } }, least: "operator", status: 202 },
  { route: "GET /v1/events", least: "viewer" },
  { route: "GET /v1/events/recent", least: "viewer" },
  { route: "GET /v1/runs", least: "viewer" },
  { route: "GET /v1/runs/:id", path: "/v1/runs/parked", least: "viewer" },
  { route: "GET /v1/runs/:id/events", path: "/v1/runs/ended/events", least: "viewer" },
  { route: "POST /v1/runs/:id/cancel", path: "/v1/runs/parked/cancel", least: "operator", status: 202 },
  { route: "POST /v1/runs/:id/resume", path: "/v1/runs/parked/resume", body: { word: "happened" }, least: "operator", status: 202 },
  { route: "GET /v1/attention", least: "viewer" },
  { route: "GET /v1/problem-kinds/:kind", path: "/v1/problem-kinds/lost", least: "viewer" },
  { route: "GET /v1/outage", least: "viewer" },
  { route: "POST /v1/recover", body: { machines: ["r740-01"] }, least: "operator", status: 202 },
  { route: "GET /v1/questions", least: "viewer" },
  {
    route: "POST /v1/runs/:id/decide",
    path: "/v1/runs/parked/decide",
    body: { step: "agree", nonce: "nonce-1", digest: "digest-1", approve: true },
    least: "operator",
    status: 202,
  },
  { route: "POST /v1/alerts", body: { alerts: [] }, least: "operator", status: 409 },
  { route: "POST /v1/webhooks/:sender", path: "/v1/webhooks/ci", least: "nobody", status: 409 },
  { route: "GET /v1/inventory", least: "viewer" },
  { route: "GET /v1/machines", least: "viewer" },
  { route: "GET /v1/machines/:name/gpu-reports", path: "/v1/machines/gpu-01/gpu-reports", least: "viewer" },
  { route: "GET /v1/gpus", path: "/v1/gpus", least: "viewer" },
  { route: "GET /v1/machines/:name/baseline", path: "/v1/machines/gpu-01/baseline", least: "viewer" },
  { route: "GET /v1/report", path: "/v1/report", least: "viewer" },
  { route: "POST /v1/machines/:name/clear-outages", path: "/v1/machines/gpu-01/clear-outages", least: "operator" },
  { route: "GET /v1/capacity", path: "/v1/capacity", least: "viewer" },
  { route: "GET /v1/pods/:namespace/:pod/why", path: "/v1/pods/ml/train/why", least: "viewer" },
  { route: "GET /v1/machines/:name/why", path: "/v1/machines/r740-01/why", least: "viewer" },
  { route: "POST /v1/machines/:name/repair", path: "/v1/machines/r740-01/repair", body: {}, least: "operator", status: 202 },
  { route: "POST /v1/machines/:name/check", path: "/v1/machines/r740-01/check", body: {}, least: "operator", status: 202 },
  { route: "POST /v1/config/apply", body: {}, least: "operator", status: 202 },
  { route: "GET /v1/runs/:id/rollout", path: "/v1/runs/parked/rollout", least: "viewer" },
  { route: "POST /v1/machines/:name/power", path: "/v1/machines/r740-01/power", body: { action: "on" }, least: "operator", status: 202 },
  { route: "GET /v1/machines/:name/log", path: "/v1/machines/r740-01/log", least: "viewer" },
  { route: "GET /v1/machines/:name/crashes", path: "/v1/machines/r740-01/crashes", least: "operator" },
  { route: "POST /v1/machines/:name/console", path: "/v1/machines/r740-01/console", body: {}, least: "operator" },
  { route: "POST /v1/machines/:name/console/keys", path: "/v1/machines/r740-01/console/keys", body: { id: "1", data: "" }, least: "admin" },
  { route: "POST /v1/machines/:name/transcript", path: "/v1/machines/r740-01/transcript", body: { id: "1" }, least: "operator" },
  { route: "POST /v1/machines/:name/transcript/end", path: "/v1/machines/r740-01/transcript/end", body: { id: "1" }, least: "operator" },
  { route: "POST /v1/notify/test", path: "/v1/notify/test", body: {}, least: "operator", status: 200 },
  {
    route: "POST /v1/machines/:name/identify",
    path: "/v1/machines/r740-01/identify",
    least: "operator",
    status: 200,
  },
  {
    route: "POST /v1/machines/:name/attestation",
    path: "/v1/machines/r740-01/attestation",
    body: { reason: "its cord is pulled" },
    least: "operator",
    status: 202,
  },
  {
    route: "DELETE /v1/machines/:name/attestation",
    path: "/v1/machines/r740-01/attestation",
    body: { reason: "it is on again" },
    least: "operator",
    status: 202,
  },
  { route: "GET /v1/config/check", path: "/v1/config/check?machine=r740-01", least: "viewer" },
  { route: "POST /v1/config/accept", body: { id: "3f9c2a77b1d0" }, least: "admin", status: 202 },
  { route: "POST /v1/attention/accept", body: { problem: "hardware/r740-01" }, least: "operator", status: 202 },
  { route: "POST /v1/attention/withdraw", body: { problem: "hardware/r740-01" }, least: "operator", status: 202 },
  { route: "POST /v1/reload", least: "admin" },
  { route: "GET /v1/machines/:name/config", path: "/v1/machines/r740-01/config", least: "operator" },
  { route: "GET /v1/machines/:name/config/diff", path: "/v1/machines/r740-01/config/diff", least: "operator" },
  { route: "GET /v1/arms", least: "viewer" },
  { route: "DELETE /v1/arms/:name", path: "/v1/arms/r740-01", body: { reason: "a test" }, least: "operator" },
  { route: "GET /v1/dnsmasq", least: "viewer" },
  { route: "GET /v1/snapshots", least: "viewer" },
  { route: "GET /v1/holds", least: "viewer" },
  { route: "POST /v1/holds", body: { scope: "pool", name: "gpu", reason: "disks" }, least: "operator", status: 202 },
  { route: "DELETE /v1/holds/:scope/:name", path: "/v1/holds/pool/gpu", least: "operator", status: 202 },
  { route: "GET /v1/functions", least: "viewer" },
  { route: "POST /v1/functions/:function/pause", path: "/v1/functions/node-lost/pause", least: "operator", status: 202 },
  { route: "POST /v1/functions/:function/resume", path: "/v1/functions/node-lost/resume", least: "operator", status: 202 },
  { route: "GET /v1/freeze", least: "viewer" },
  { route: "POST /v1/freeze", body: { reason: "storm" }, least: "operator", status: 202 },
  { route: "DELETE /v1/freeze", least: "operator", status: 202 },
  { route: "POST /v1/trust", body: { scope: "pool", name: "gpu", trust: "auto" }, least: "admin", status: 202 },
  { route: "GET /v1/whoami", least: "viewer" },
  { route: "GET /v1/tokens", least: "admin" },
  { route: "POST /v1/session", body: { code: "guessed" }, least: "nobody", status: 401 },
  { route: "GET /v1/session", least: "viewer" },
  { route: "DELETE /v1/session", least: "nobody" },
  { route: "POST /v1/links", least: "viewer" },
  { route: "POST /v1/people/:name/links", path: "/v1/people/sam/links", body: { proof: "guessed" }, least: "nobody", status: 403 },
  { route: "GET /v1/sessions", least: "viewer" },
  { route: "DELETE /v1/sessions/:which", path: "/v1/sessions/sam", least: "viewer" },
  { route: "GET /v1/audit", least: "admin" },
  { route: "GET /v1/store/backup", least: "admin", status: 409 },
  { route: "GET /v1/summary", least: "viewer" },
  { route: "GET /v1/status", least: "viewer" },
  { route: "GET /metrics", least: "viewer" },
  { route: "GET /v1/shadow", least: "viewer" },
  { route: "GET /v1/dead", least: "viewer" },
  { route: "POST /v1/dead/:seq/replay", path: "/v1/dead/7/replay", least: "operator", status: 202 },
  { route: "POST /v1/dead/:seq/replay", path: "/v1/dead/8/replay", least: "admin", status: 202 },
  { route: "GET /healthz", least: "nobody" },
  { route: "GET /readyz", least: "nobody" },
  { route: "GET /openapi.json", least: "viewer" },
];

const rigWithRuns = (options: Parameters<typeof createRig>[0]) => {
  const rig = createRig(options);
  const id = "hardware/r740-01";
  const fault = { id, severity: "normal", what: "a fan has failed", machines: [], commands: [], actions: [{ verb: "accept", target: id }] };
  rig.operator.set({ unaccepted: "3f9c2a77b1d0", attention: [{ ...fault, since: "2026-01-01T00:00:00Z" }] });
  rig.operator.begin("parked", { status: "parked" });
  rig.operator.write("parked", parkedFact());
  rig.operator.ask({ run: "parked" });
  rig.operator.begin("ended");
  rig.operator.write("ended", finishedFact());
  return rig;
};

describe("who may use which route", () => {
  it("is defined for every route", () => {
    const { app } = createRig();
    const routes = [...new Set(matrix.map(({ route }) => route))].sort();
    expect(app.specs.map(({ method, path }) => `${method} ${path}`).sort()).toEqual(routes);
    const registered = app.routes.filter(({ method }) => method !== "ALL").map(({ method, path }) => `${method} ${path}`);
    expect(registered.sort()).toEqual(routes);
  });

  const given = [undefined, ...roles, "wrong"] as const;
  const cases = matrix.flatMap((row) => given.map((token) => ({ ...row, token })));
  it.each(cases)("$route with token $token", async ({ route, path, body, least, status = 200, token }) => {
    const { raw, operator } = rigWithRuns({ tokens });
    const [method = "", pattern = ""] = route.split(" ");
    const reply = await raw(method, path ?? pattern, {
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      headers: { "content-type": "application/json", ...(token === undefined ? {} : { authorization: `Bearer ${token}-token` }) },
    });
    const enough = token !== undefined && token !== "wrong" && least !== "nobody" && roles.indexOf(token) >= roles.indexOf(least);
    const stranger = token === undefined || token === "wrong";
    expect(reply.status).toBe(least === "nobody" || enough ? status : stranger ? 401 : 403);
    if (enough && status === 202)
      expect(operator.accepted.map(({ actor, origin }) => [actor, origin])).toEqual([[`${token}-name`, "operator"]]);
    else expect(operator.accepted).toEqual([]);
  });

  it.each(matrix)("without tokens, $route is open to the local user", async ({ route, path, body, status = 200 }) => {
    const { raw, operator } = rigWithRuns({});
    const [method = "", pattern = ""] = route.split(" ");
    const headers = { "content-type": "application/json" };
    const reply = await raw(method, path ?? pattern, body === undefined ? { headers } : { body: JSON.stringify(body), headers });
    expect(reply.status).toBe(status);
    expect(operator.accepted.every(({ actor }) => actor === "local")).toBe(true);
  });

  it("an operator cannot change trust through the route for events", async () => {
    const { send, operator } = createRig({ tokens });
    const event = { type: "trust-changed", data: { scope: "pool", name: "gpu", trust: "auto" } };
    const refused = await send("POST", "/v1/events", event, bearer("operator"));
    expect([refused.status, refused.body.code]).toEqual([403, "LO_HTTP_FORBIDDEN"]);
    expect(operator.accepted).toEqual([]);
    expect((await send("POST", "/v1/events", event, bearer("admin"))).status).toBe(202);
  });
});

describe("tokens", () => {
  it.each([
    ["nothing", ""],
    ["another scheme", "Basic operator-token"],
    ["a query's route", "operator-token"],
    ["the digest itself", `Bearer ${tokens[1]?.sha256}`],
    ["two at once", "Bearer operator-token, Bearer admin-token"],
    ["an empty one", "Bearer "],
  ])("%s is not a token", async (_, authorization) => {
    const { send } = createRig({ tokens });
    const { status, headers, body } = await send("GET", "/v1/runs", undefined, { authorization });
    expect([status, body.code]).toEqual([401, "LO_HTTP_UNAUTHORIZED"]);
    expect(headers.get("www-authenticate")).toMatch(/^Bearer realm="lightsout"/);
    expect(JSON.stringify(body)).not.toContain("operator-token");
  });

  it("a token in the query is ignored", async () => {
    const { send } = createRig({ tokens });
    expect((await send("GET", "/v1/runs?token=operator-token")).status).toBe(401);
  });

  it("errors for callers without a token say nothing about their body or query", async () => {
    const { send } = createRig({ tokens });
    expect((await send("POST", "/v1/events?nonsense=1", "{")).status).toBe(401);
  });

  it("expired tokens are refused with the reason, only for their holder, and their streams end", async () => {
    const time = createFakeTime();
    const clock = time.clock();
    const expires = clock.now() + 60_000;
    const { operator, raw, send } = createRig({ tokens: tokens.map((token) => ({ ...token, expires })), clock });
    operator.begin("run-1");
    expect((await send("GET", "/v1/whoami", undefined, bearer("viewer"))).body).toEqual({
      name: "viewer-name",
      role: "viewer",
      site: operator.site,
      expires: new Date(expires).toISOString(),
    });
    const stream = await raw("GET", "/v1/runs/run-1/events", { headers: bearer("viewer") });
    expect(operator.followers()).toBe(1);
    await stream.text();
    expect([operator.followers(), clock.now() >= expires]).toEqual([0, true]);
    const ended = await send("GET", "/v1/runs", undefined, bearer("viewer"));
    expect([ended.status, ended.body.code, ended.body.detail]).toEqual([
      401,
      "LO_HTTP_EXPIRED",
      "The token viewer-name expired at 2026-01-01T00:01:00.000Z",
    ]);
    const stranger = await send("GET", "/v1/runs", undefined, { authorization: "Bearer guessed" });
    expect([stranger.status, stranger.body.detail]).toEqual([401, "The token is not listed in http.tokens"]);
  });

  it("a new token has the role that is configured for its digest", async () => {
    const { token, sha256 } = createToken();
    expect(sha256).toBe(tokenDigest(token));
    const { send } = createRig({ tokens: [{ name: "me", role: "viewer", sha256 }] });
    expect((await send("GET", "/v1/runs", undefined, { authorization: `bearer ${token}` })).status).toBe(200);
    expect(createToken().token).not.toBe(token);
  });
});

it("viewers cannot take the streams that operators need", async () => {
  const { app, operator, raw } = createRig({ tokens });
  operator.begin("run-1");
  const open = async (role: "viewer" | "operator") => (await raw("GET", "/v1/runs/run-1/events", { headers: bearer(role) })).status;
  expect(await Promise.all(Array.from({ length: 201 }, () => open("viewer")))).toContain(503);
  expect(await open("operator")).toBe(200);
  app.endStreams();
});

it("a request that was under way during a reload gets no stream of the old configuration", async () => {
  const { app, operator, raw } = createRig({ tokens });
  operator.begin("run-1");
  const open = () => raw("GET", "/v1/runs/run-1/events", { headers: bearer("viewer") });
  const [run, arrived, reloaded] = [operator.run, Promise.withResolvers(), Promise.withResolvers()];
  operator.run = async (id) => {
    arrived.resolve();
    await reloaded.promise;
    return run(id);
  };
  const late = open();
  await arrived.promise;
  app.endStreams();
  reloaded.resolve();
  const reply = await late;
  expect(operator.followers()).toBe(0);
  expect([reply.status, await reply.text()]).toEqual([200, ""]);
  // The old configuration answers again if the new one cannot be served.
  await open();
  expect(operator.followers()).toBe(1);
  app.endStreams();
});

describe("web pages, while no tokens are configured", () => {
  it("Lightsout's own page works over TLS", async () => {
    const { app } = createRig();
    const from = async (origin: string) => (await app.request("https://localhost/v1/session", { headers: { origin } })).status;
    expect([await from("https://localhost"), await from("http://localhost")]).toEqual([200, 403]);
  });

  it.each([
    ["evil.example", undefined, 421, "LO_HTTP_HOST"],
    ["evil.example:7480", undefined, 421, "LO_HTTP_HOST"],
    ["127.0.0.1.evil.example", undefined, 421, "LO_HTTP_HOST"],
    ["localhost.evil.example:7480", undefined, 421, "LO_HTTP_HOST"],
    ["10.0.0.5:7480", undefined, 421, "LO_HTTP_HOST"],
    ["127.0.0.1:7480", "https://evil.example", 403, "LO_HTTP_ORIGIN"],
    ["127.0.0.1:7480", "null", 403, "LO_HTTP_ORIGIN"],
    ["127.0.0.1:7480", "http://localhost.evil.example", 403, "LO_HTTP_ORIGIN"],
    ["127.0.0.1:7480", "http://127.0.0.1:3000", 403, "LO_HTTP_ORIGIN"],
  ])("host %s and origin %s are refused", async (host, origin, status, code) => {
    const { send, operator } = createRig();
    const headers = { host, ...(origin === undefined ? {} : { origin }) };
    const reply = await send("POST", "/v1/freeze", { reason: "x" }, headers);
    expect([reply.status, reply.body.code]).toEqual([status, code]);
    expect(operator.accepted).toEqual([]);
    expect((await send("GET", "/healthz", undefined, headers)).status).toBe(status);
  });

  it.each([
    ["127.0.0.1:7480", undefined],
    ["LOCALHOST:7480", undefined],
    ["[::1]:7480", "http://[::1]:7480"],
    ["127.0.0.1:7480", "http://127.0.0.1:7480"],
  ])("host %s and origin %s are accepted", async (host, origin) => {
    const { send } = createRig();
    expect((await send("GET", "/v1/runs", undefined, { host, ...(origin === undefined ? {} : { origin }) })).status).toBe(200);
  });

  it("with tokens any host name is accepted, because a web page does not know the token", async () => {
    const { send } = createRig({ tokens });
    expect((await send("GET", "/v1/runs", undefined, { host: "lightsout.example", ...bearer("viewer") })).status).toBe(200);
  });
});
