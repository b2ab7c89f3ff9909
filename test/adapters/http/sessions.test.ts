import { expect, test } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { createSessions, type SessionOptions } from "#adapters/http/sessions.ts";
import { tokenDigest } from "#adapters/http/token.ts";
import { createMemoryStore, createSigner, type Kv } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { bearer, createRig, tokens } from "./rig.ts";

const dayMs = 86_400_000;
const page = { origin: "http://localhost" };
const sam = { kind: "person", name: "sam" } as const;

/** A store, and any number of workers on it. */
function createSite() {
  const clock = createFakeTime().clock();
  const memory = createMemoryStore({ clock });
  const kv: Kv = { ...memory.kv };
  const worker = (change: Partial<SessionOptions> = {}) => {
    const options: SessionOptions = { store: { kv }, clock, tokens, people: { sam: { role: "admin" } }, ...change };
    const sessions = createSessions(options);
    const rig = createRig({ tokens: options.tokens, sessions, clock, url: "https://lightsout.home.example" });
    const logIn = async (body: object, headers = page) => {
      const reply = await rig.send("POST", "/v1/session", body, headers);
      return { cookie: reply.headers.get("set-cookie")?.split(";")[0] ?? "", ...headers };
    };
    const roleOf = async (browser: Record<string, string>) => {
      const { body, status } = await rig.send("GET", "/v1/session", undefined, browser);
      return body.role ?? status;
    };
    return { ...rig, sessions, logIn, roleOf, asSam: async () => logIn({ code: (await sessions.link(sam)).code }) };
  };
  return { clock, kv, worker, mend: () => Object.assign(kv, memory.kv), ...worker() };
}

test("a link logs one browser in, at any worker, and the store learns no secret", async () => {
  const { kv, operator, roleOf, send, worker } = createSite();
  const { code } = (await send("POST", "/v1/links", undefined, bearer("operator"))).body;
  expect(JSON.stringify(await kv.list("sessions"))).not.toContain(code);
  expect(await roleOf({ cookie: `lightsout-${operator.site}=${code}` })).toBe(401);
  const [one, other] = await Promise.all([worker().logIn({ code }), worker().logIn({ code })]);
  expect([await roleOf(one), await roleOf(other)]).toEqual(["operator", 401]);
  expect(JSON.stringify(await kv.list("sessions"))).not.toContain(one.cookie.split("=")[1]);
  await send("POST", "/v1/freeze", { reason: "smoke" }, one);
  expect(operator.accepted).toMatchObject([{ actor: "operator-name" }]);
  expect((await send("POST", "/v1/links", undefined, one)).status).toBe(403);
  expect((await send("DELETE", "/v1/session", undefined, one)).headers.get("set-cookie")).toContain("Max-Age=0");
  expect(await worker().roleOf(one)).toBe(401);
});

test("a link lasts ten minutes, and a session 90 days", async () => {
  const { asSam, clock, logIn, roleOf, sessions } = createSite();
  const [{ code }, browser] = [await sessions.link(sam), await asSam()];
  clock.set(10 * 60_000);
  expect(await roleOf(await logIn({ code }))).toBe(401);
  clock.set(89 * dayMs);
  expect(await roleOf(browser)).toBe("admin");
  clock.set(90 * dayMs);
  expect(await roleOf(browser)).toBe(401);
});

test("a session has the role that is configured now, and ends with its token or person", async () => {
  const { asSam, clock, logIn, worker } = createSite();
  const [ofToken, ofSam] = [await logIn({ token: "admin-token" }), await asSam()];
  const changed = (change: object) => worker({ tokens: tokens.map((token) => ({ ...token, ...change })) }).roleOf(ofToken);
  expect(await changed({ role: "viewer" })).toBe("viewer");
  for (const change of [{ expires: clock.now() }, { sha256: tokenDigest("new") }, { name: "sam" }]) expect(await changed(change)).toBe(401);
  expect(await worker({ people: { sam: { role: "viewer" } } }).roleOf(ofSam)).toBe("viewer");
  expect(await worker({ people: {} }).roleOf(ofSam)).toBe(401);
});

test("a viewer's token does not get the role of the person with its name, and local's session ends with the first token", async () => {
  const { roleOf, worker } = createSite();
  const named = worker({ tokens: [{ name: "sam", role: "viewer", sha256: tokenDigest("wall") }] });
  expect(await named.roleOf(await named.logIn({ token: "wall" }))).toBe("viewer");
  const open = worker({ tokens: [] });
  expect((await open.send("POST", "/v1/session", { token: "any" })).status).toBe(401);
  const local = await open.logIn({ code: (await open.send("POST", "/v1/links")).body.code });
  expect([(await open.sessions.list()).length, await roleOf(local)]).toEqual([1, 401]);
});

test("behind a TLS proxy the cookie is Secure, and only the own page may use it to change anything", async () => {
  const { logIn, send } = createSite();
  const [own, token] = [{ origin: "https://lightsout.home.example" }, { token: "admin-token" }];
  expect((await send("POST", "/v1/session", token, own)).headers.get("set-cookie")).toMatch(
    /^__Host-lightsout-.+; Max-Age=7776000; Path=\/; HttpOnly; Secure; SameSite=Strict$/,
  );
  const { cookie } = await logIn(token, own);
  const unfreeze = async (headers: object) => (await send("DELETE", "/v1/freeze", undefined, { cookie, ...headers })).status;
  for (const headers of [own, { "sec-fetch-site": "same-origin" }, { ...own, authorization: "Basic cHJveHk=" }])
    expect(await unfreeze(headers)).toBe(202);
  expect([await unfreeze({}), await unfreeze({ ...own, "sec-fetch-site": "same-site" })]).toEqual([403, 403]);
  for (const origin of ["https://nas.home.example", "http://lightsout.home.example", "http://localhost:3000", "null"]) {
    expect(await unfreeze({ origin })).toBe(403);
    expect((await send("POST", "/v1/session", token, { origin })).status).toBe(403);
  }
});

test.for([
  ["fails", () => Promise.reject(new Error("gone"))],
  ["hangs", () => new Promise<never>(() => undefined)],
] as const)("while the store %s nobody is logged out, and a stream goes on until its session is revoked", async ([, get]) => {
  const { asSam, clock, kv, mend, operator, raw, roleOf, send, worker } = createSite();
  const browser = await asSam();
  operator.begin("run-1");
  const stream = (await raw("GET", "/v1/runs/run-1/events", { headers: browser })).text();
  kv.get = get;
  expect([await roleOf(browser), await roleOf(bearer("viewer"))]).toEqual([503, "viewer"]);
  expect((await send("DELETE", "/v1/session", undefined, browser)).status).toBe(503);
  await clock.sleep(60_000);
  mend();
  expect((await send("DELETE", "/v1/sessions/sam", undefined, bearer("operator"))).body).toEqual({ sessions: [] });
  expect([await roleOf(browser), operator.followers()]).toEqual(["admin", 1]);
  await worker().send("DELETE", "/v1/sessions/sam", undefined, bearer("admin"));
  await stream;
  expect([await roleOf(browser), operator.followers()]).toEqual([401, 0]);
});

test("a program that can write into a shared store cannot make a session", async () => {
  const { asSam, kv, worker } = createSite();
  const signing = worker({ store: { kv, signer: createSigner("lab", ["key"]) } });
  expect([await signing.roleOf(await signing.asSam()), await signing.roleOf(await asSam())]).toEqual(["admin", 401]);
});

test("endless logins neither fill the store nor log others out", async () => {
  const { asSam, kv, roleOf, sessions } = createSite();
  const browser = await asSam();
  for (let count = 0; count < 110; count += 1) await sessions.open({ kind: "token", name: "viewer-name" }, "");
  expect([(await kv.list("sessions")).length, await roleOf(browser)]).toEqual([101, "admin"]);
});

const signOn = { issuer: "https://auth.example", roles: { admin: [], operator: ["on-call"], viewer: ["staff"] } };
const identity = { issuer: signOn.issuer, subject: tokenDigest("sub"), username: "sam", groups: ["staff", "on-call", "choir"] };

test("a sign-on lasts 12 hours, and gets its name and role from the present configuration", async () => {
  const { clock, kv, worker } = createSite();
  const { secret } = await worker({ signOn }).sessions.signOn(identity, "");
  const find = (change: Partial<SessionOptions> = {}) => worker({ signOn, ...change }).sessions.find(secret);
  expect(JSON.stringify(await kv.list("sessions"))).not.toContain("choir");
  clock.set(dayMs / 2 - 1000);
  expect(await find()).toMatchObject({ name: expect.stringMatching(/^sso:sam:/), role: "operator" });
  expect(await find({ people: { kim: { role: "admin", subject: identity.subject } } })).toMatchObject({ name: "kim", role: "operator" });
  expect(await find({ signOn: { ...signOn, roles: { ...signOn.roles, operator: [] } } })).toMatchObject({ role: "viewer" });
  for (const other of [undefined, { ...signOn, issuer: "https://other.example" }]) expect(await find({ signOn: other })).toBeUndefined();
  clock.set(dayMs / 2);
  expect(await find()).toBeUndefined();
});

test("sessions shows whole subjects, and revokes by subject whatever the user names are", async () => {
  const { app, sessions } = createSite().worker({ signOn });
  for (const change of [{}, { username: "renamed" }, { subject: "other" }]) await sessions.signOn({ ...identity, ...change }, "a browser");
  expect(new Set((await sessions.list()).map(({ name }) => name)).size).toBe(3);
  const lines: string[] = [];
  const out = (line: string) => void lines.push(line);
  const hooks = { out, err: out, env: { LIGHTSOUT_TOKEN: "admin-token" }, fetch: app.request, columns: 80 };
  await createCli(hooks).run(["sessions"]);
  expect(lines.join()).toContain(identity.subject);
  await createCli(hooks).run(["sessions", "revoke", identity.subject]);
  expect(await sessions.list()).toMatchObject([{ subject: "other" }]);
});
