import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { DeniedError, DeviceError, type Fact, GateClosedError, LightsoutError, RefusedError, UnsupportedError } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { finishedFact, parkedFact } from "./operator.ts";
import { bearer, createRig, tokens } from "./rig.ts";

const clock = () => createFakeTime().clock();
const decision = { step: "agree", nonce: "nonce-1", digest: "digest-1", approve: true };

describe("runs", () => {
  it("are listed newest first, and filtered", async () => {
    const { send, operator } = createRig();
    operator.begin("aa1", { status: "finished" });
    operator.begin("aa2", { key: "cp-01" });
    operator.begin("bb3", { function: "node-lost" });
    const ids = async (query: string) => {
      const { body } = await send("GET", `/v1/runs${query}`);
      return [(body.runs as { run: string }[]).map(({ run }) => run).join(), body.more];
    };
    expect(await ids("")).toEqual(["bb3,aa2,aa1", false]);
    expect(await ids("?status=finished")).toEqual(["aa1", false]);
    expect(await ids("?machine=cp-01")).toEqual(["aa2", false]);
    expect(await ids("?function=node-lost")).toEqual(["bb3", false]);
    expect(await ids("?prefix=aa&limit=1")).toEqual(["aa2", true]);
    expect(await ids("?status=queued&machine=r740-01")).toEqual(["bb3", false]);
  });

  it.each(["status=done", "limit=0", "limit=1001", "limit=x", "limit=1e9"])("?%s is refused", async (query) => {
    const { status, body } = await createRig().send("GET", `/v1/runs?${query}`);
    expect([status, body.code]).toEqual([400, "LO_HTTP_QUERY"]);
  });

  it("resuming names the parked step, and refuses another one", async () => {
    const { send, operator } = createRig();
    operator.begin("run-1", { status: "parked" });
    operator.write("run-1", parkedFact("power off"));
    const wrong = await send("POST", "/v1/runs/run-1/resume", { word: "happened", step: "power on" });
    expect([wrong.status, wrong.body.detail]).toEqual([409, 'Run run-1 is parked at "power off", not at "power on"']);
    expect((await send("POST", "/v1/runs/run-1/resume", { word: "did-not-happen" })).status).toBe(202);
    expect(operator.accepted[0]).toMatchObject({
      type: "run-resume-requested",
      data: { run: "run-1", step: "power off", word: "did-not-happen" },
    });
    operator.write("run-1", { is: "word", step: "power off", word: "happened", who: "me" });
    const again = await send("POST", "/v1/runs/run-1/resume", { word: "happened" });
    expect([again.status, again.body.code]).toEqual([409, "LO_RUN_NOT_PARKED"]);
  });

  it("cancelling names the machine that stays off, unless its power was certainly not cut", async () => {
    const { send, operator } = createRig();
    const act = { step: "power off", attempt: 1 } as const;
    const cut: Fact = { is: "intent", ...act, machine: "r740-01", verb: "force-off", before: "power On", settleMs: 1000, verdicts: [] };
    const seen = (result: "cannot-tell" | "not-done"): Fact => ({ is: "outcome", ...act, result, seen: result, position: 1 });
    const off = async (run: string, ...facts: readonly Fact[]) => {
      operator.begin(run, { status: "parked" });
      operator.write(run, ...facts);
      return (await send("POST", `/v1/runs/${run}/cancel`)).body.off;
    };
    expect(await off("run-1", cut)).toBe("r740-01");
    expect(await off("run-2", cut, seen("cannot-tell"))).toBe("r740-01");
    expect(await off("run-3", cut, seen("cannot-tell"), seen("not-done"))).toBeUndefined();
  });

  it("that have finished cannot be cancelled or resumed, and unknown ones get 404", async () => {
    const { send, operator } = createRig();
    operator.begin("run-1");
    operator.write("run-1", parkedFact(), finishedFact("cancelled"));
    const late = await send("POST", "/v1/runs/run-1/cancel", { reason: "late" });
    expect([late.status, late.body.detail]).toEqual([409, "Run run-1 has finished cancelled; it can no longer be changed"]);
    expect((await send("POST", "/v1/runs/run-1/resume", { word: "happened" })).body.code).toBe("LO_RUN_FINISHED");
    for (const path of ["/v1/runs/no", "/v1/runs/no/events"]) expect((await send("GET", path)).body.code).toBe("LO_UNKNOWN_RUN");
    expect((await send("POST", "/v1/runs/no/cancel")).status).toBe(404);
    expect(operator.accepted).toEqual([]);
  });
});

describe("decisions", () => {
  it.each([{ nonce: "other" }, { digest: "other" }, { step: "other" }])("on another question (%o) are refused", async (other) => {
    const { send, operator } = createRig();
    operator.begin("run-1", { status: "asking" });
    operator.ask({ run: "run-1" });
    const reply = await send("POST", "/v1/runs/run-1/decide", { ...decision, ...other });
    expect([reply.status, reply.body.code]).toEqual([409, "LO_QUESTION_CLOSED"]);
    expect(operator.accepted).toEqual([]);
  });

  it("by the person who ordered it are refused on every route if a second person must approve; a refusal is accepted", async () => {
    const { send, operator } = createRig({ tokens });
    operator.begin("run-1", { status: "asking" });
    operator.ask({ run: "run-1", from: "operators other than operator-name", except: "operator-name" });
    const event = { type: "approval-decided", data: { run: "run-1", ...decision } };
    const own = [await send("POST", "/v1/runs/run-1/decide", decision, bearer("operator"))];
    own.push(await send("POST", "/v1/events", event, bearer("operator")));
    for (const { body, status } of own) expect([status, body.code]).toEqual([403, "LO_APPROVAL_OWN"]);
    expect(operator.accepted).toEqual([]);
    expect((await send("POST", "/v1/runs/run-1/decide", { ...decision, approve: false }, bearer("operator"))).status).toBe(202);
    expect((await send("POST", "/v1/runs/run-1/decide", decision, bearer("admin"))).status).toBe(202);
  });

  it("name the person who decided, and are refused for another run's question", async () => {
    const { send, operator } = createRig({ tokens });
    operator.begin("run-1");
    operator.begin("run-2");
    operator.ask({ run: "run-1" });
    expect((await send("POST", "/v1/runs/run-2/decide", decision, bearer("operator"))).status).toBe(409);
    expect((await send("POST", "/v1/runs/no/decide", decision, bearer("operator"))).status).toBe(404);
    expect((await send("POST", "/v1/runs/run-1/decide", { ...decision, note: "go" }, bearer("operator"))).status).toBe(202);
    expect(operator.accepted).toMatchObject([
      { type: "approval-decided", data: { run: "run-1", ...decision, note: "go" }, actor: "operator-name" },
    ]);
  });
});

describe("machines, holds, freeze", () => {
  it.each([
    [{ action: "on", reason: "r" }, "power-on-requested", { reason: "r" }],
    [{ action: "off", hard: true }, "power-off-requested", { hard: true }],
    [{ action: "cycle", confirm: "r740-01" }, "power-cycle", { confirm: "r740-01" }],
  ])("power %o becomes %s", async (body, type, rest) => {
    const { send, operator } = createRig();
    expect((await send("POST", "/v1/machines/r740-01/power", body)).status).toBe(202);
    expect(operator.accepted).toMatchObject([{ type, data: { machine: "r740-01", ...rest }, source: "lightsout/http" }]);
  });

  it.each([{ action: "reset" }, { action: "off", hardd: true }, { action: "on", hard: true }, {}])("power %o is refused", async (body) => {
    const { send, operator } = createRig();
    expect((await send("POST", "/v1/machines/r740-01/power", body)).status).toBe(422);
    expect(operator.accepted).toEqual([]);
  });

  it.each<[string, unknown, string]>([
    ["/v1/machines/r740-01/power", {}, "action is missing (one of on, off, cycle)"],
    ["/v1/machines/r740-01/power", { action: "reset" }, "action must be one of on, off, cycle"],
    ["/v1/machines/r740-01/power", { action: "off", hard: "yes" }, "hard must be true or false"],
    ["/v1/machines/r740-01/power", { action: "off", hardd: true }, "hardd is not known"],
    ["/v1/holds", { scope: "pool", reason: 7 }, "name is missing (a text); reason must be a text"],
    [
      "/v1/holds",
      { scope: "pool", name: "gpu", reason: "x", for: "soon" },
      '"for" must be a duration such as "90s", "5m" or "2h", not "soon"',
    ],
    ["/v1/trust", [], "body must be an object"],
    ["/v1/runs/run-1/cancel", "null", "body must be an object"],
    ["/v1/events", { type: "" }, "type must be a non-empty string"],
    ["/v1/events", undefined, "type is missing (a text)"],
    ["/v1/freeze", { reason: null }, "reason must be a text"],
  ])("%s with %o gets an error that names the problem", async (path, sent, detail) => {
    const { status, body } = await createRig().send("POST", path, sent);
    expect([status, body.code, body.detail]).toEqual([422, "LO_HTTP_INVALID", detail]);
  });

  it("identify blinks the light for the given time, up to the limit of BMCs", async () => {
    const { operator, send } = createRig();
    const route = "/v1/machines/r740-01/identify";
    for (const body of [undefined, { for: "2m" }, { for: "10ms" }, { off: true }])
      expect((await send("POST", route, body)).status).toBe(200);
    expect(operator.lit).toEqual([30, 120, 1, 0].map((seconds) => ({ machine: "r740-01", seconds, actor: "local" })));
    for (const body of [{ for: "5m" }, { for: "soon" }, { for: "1m", off: true }, { seconds: 5 }])
      expect(await send("POST", route, body)).toMatchObject({ status: 422, body: { code: "LO_HTTP_INVALID" } });
    operator.set({
      fails: new UnsupportedError("r740-01", "identify", "its BMC reports no locator light", { hint: "Find it by its serial" }),
    });
    expect(await send("POST", route)).toMatchObject({ status: 409, body: { code: "LO_UNSUPPORTED", hint: "Find it by its serial" } });
  });

  it("a hold's duration is measured by the server's clock", async () => {
    const { send, operator } = createRig();
    operator.now = clock().now;
    const hold = { scope: "machine", name: "r740-01", reason: "disk swap" };
    const { status, body } = await send("POST", "/v1/holds", { ...hold, for: "2h" });
    expect([status, body.until]).toEqual([202, "2026-01-01T02:00:00.000Z"]);
    expect(operator.accepted[0]?.data).toEqual({ ...hold, until: "2026-01-01T02:00:00.000Z" });
    await send("POST", "/v1/holds", hold);
    expect(operator.accepted[1]?.data).toEqual(hold);
  });

  it.each([{ for: "soon" }, { for: "2h", until: "2026-01-01T02:00:00Z" }, { for: "99999999999999d" }, { scope: "planet" }, { reason: "" }])(
    "a hold with %o is refused",
    async (wrong) => {
      const { send, operator } = createRig();
      expect((await send("POST", "/v1/holds", { scope: "pool", name: "gpu", reason: "disks", ...wrong })).status).toBe(422);
      expect(operator.accepted).toEqual([]);
    },
  );

  it("current holds are listed, with their end if they have one", async () => {
    const { send, operator } = createRig();
    const hold = {
      scope: "rack",
      name: "a",
      reason: "disks",
      by: "me",
      since: "2026-01-01T00:00:00.000Z",
      until: "2026-01-01T02:00:00.000Z",
    };
    operator.holds = async () => [hold];
    expect((await send("GET", "/v1/holds")).body).toEqual({ holds: [hold] });
  });

  it("a release names its scope, and encoded names are decoded", async () => {
    const { send, operator } = createRig();
    expect((await send("DELETE", "/v1/holds/rack/row%20a%2Fb")).status).toBe(202);
    expect(operator.accepted[0]).toMatchObject({ type: "hold-released", data: { scope: "rack", name: "row a/b" } });
  });

  it("freeze works even if the previous freeze cannot be read in time", async () => {
    const { send, operator } = createRig({ clock: clock() });
    const { frozen } = operator;
    let asked = 0;
    operator.frozen = () => (asked++ === 0 ? new Promise(() => {}) : frozen());
    const { status, body } = await send("POST", "/v1/freeze", { reason: "storm" });
    expect([status, "before" in body, operator.accepted.length]).toEqual([202, false, 1]);
  });

  it("unfreeze reports that the STOP file still stops everything", async () => {
    const { send, operator } = createRig();
    const frozen = { reason: "STOP file", by: "./STOP", since: "2026-01-01T00:00:00Z" };
    operator.set({ frozen });
    expect((await send("DELETE", "/v1/freeze", { reason: "done" })).body.frozen).toEqual(frozen);
    expect((await send("GET", "/v1/freeze")).body).toEqual({ frozen });
  });
});

describe("health", () => {
  it("is not ready if the store never answers", async () => {
    const { send, operator } = createRig();
    operator.health = () => new Promise(() => undefined);
    expect(await send("GET", "/readyz")).toMatchObject({ status: 503, body: { ready: false } });
  });

  it("is 503 with the reason if something is wrong; ready means that the store accepts events", async () => {
    const { send, operator } = createRig();
    expect(await send("GET", "/healthz")).toMatchObject({ status: 200, body: { ok: true, site: "test", store: { detail: "memory" } } });
    operator.set({ health: { ok: false, cluster: { ok: false, detail: "refused" } } });
    expect(await send("GET", "/healthz")).toMatchObject({ status: 503, body: { cluster: { detail: "refused" } } });
    expect(await send("GET", "/readyz")).toMatchObject({ status: 200, body: { ready: true } });
    operator.set({ health: { ok: false, store: { ok: false, detail: "disk full" } } });
    expect((await send("GET", "/readyz")).status).toBe(503);
    operator.set({ fails: new Error("secret") });
    for (const path of ["/healthz", "/readyz"]) {
      const { status, body } = await send("GET", path);
      expect([status, JSON.stringify(body).includes("secret")]).toEqual([503, false]);
    }
  });
});

describe("health, with tokens configured", () => {
  it("tells callers without a token only whether Lightsout is healthy", async () => {
    const { send, operator } = createRig({ tokens });
    const wrong = { authorization: "Bearer of nothing" };
    expect((await send("GET", "/healthz")).body).toEqual({ ok: true });
    expect((await send("GET", "/healthz", undefined, bearer("viewer"))).body).toMatchObject({ site: "test", version: "0.0.0" });
    operator.set({ health: { ok: false, store: { ok: false, detail: "/srv/lightsout.db: the disk is full" } } });
    expect(await send("GET", "/healthz", undefined, wrong)).toMatchObject({ status: 503, body: { ok: false } });
    expect((await send("GET", "/healthz", undefined, wrong)).body).toEqual({ ok: false });
    expect((await send("GET", "/readyz")).body).toEqual({ ready: false });
    operator.set({ fails: new Error("secret") });
    expect((await send("GET", "/healthz")).body).toEqual({ ok: false });
  });

  it("is read once for simultaneous requests", async () => {
    const { send, operator } = createRig({ tokens });
    const { health } = operator;
    let looks = 0;
    operator.health = () => {
      looks += 1;
      return health();
    };
    const replies = await Promise.all(Array.from({ length: 50 }, () => send("GET", "/readyz")));
    expect(new Set(replies.map(({ status }) => status))).toEqual(new Set([200]));
    expect(looks).toBeLessThan(5);
  });
});

describe("errors", () => {
  const about = { target: "bmc", operation: "power", effect: "unknown" } as const;
  it.each<[unknown, number, string]>([
    [new RefusedError("held"), 409, "LO_REFUSED"],
    [new RefusedError("held", { code: "LO_HELD" }), 409, "LO_HELD"],
    [new UnsupportedError("m", "off", "none"), 409, "LO_UNSUPPORTED"],
    [new DeniedError("no"), 409, "LO_DENIED"],
    [new GateClosedError("m", "off", "late"), 500, "LO_GATE_CLOSED"],
    [new DeviceError("LO_BMC_TIMEOUT", about, "slow"), 504, "LO_BMC_TIMEOUT"],
    [new DeviceError("LO_BMC_AUTH", about, "no"), 502, "LO_BMC_AUTH"],
    [new DeviceError("LO_CLUSTER_UNREACHABLE", about, "no"), 502, "LO_CLUSTER_UNREACHABLE"],
    [new LightsoutError("LO_STORE_FULL", "full"), 507, "LO_STORE_FULL"],
    [new LightsoutError("LO_STORE_TOO_BIG", "big"), 413, "LO_STORE_TOO_BIG"],
    [new LightsoutError("LO_RUN_AMBIGUOUS", "2 runs begin with a"), 409, "LO_RUN_AMBIGUOUS"],
    [new LightsoutError("LO_DEAD_UNUSABLE", "no envelope"), 409, "LO_DEAD_UNUSABLE"],
    [new LightsoutError("LO_STORE_CLOSED", "closed"), 503, "LO_STORE_CLOSED"],
    [new LightsoutError("LO_CONTENTION", "busy"), 503, "LO_CONTENTION"],
    [new Error("password=hunter2"), 500, "LO_HTTP_INTERNAL"],
    ["a text", 500, "LO_HTTP_INTERNAL"],
  ])("%s is %i %s", async (fails, status, code) => {
    const notes: string[] = [];
    const { send, operator } = createRig({ lawless: true, log: { note: (level, message) => notes.push(`${level} ${message}`) } });
    operator.set({ fails });
    const reply = await send("GET", "/v1/machines");
    expect([reply.status, reply.body.code]).toEqual([status, code]);
    expect(reply.body).toMatchObject({ type: `urn:lightsout:problem:${code}`, title: expect.any(String), detail: expect.any(String) });
    expect(JSON.stringify(reply.body)).not.toContain("hunter2");
    expect(notes.filter((note) => note.startsWith("error")).length).toBe(status === 500 ? 1 : 0);
  });

  it("unknown paths and methods are problems too", async () => {
    const { send } = createRig();
    expect(await send("GET", "/v2")).toMatchObject({
      status: 404,
      body: { code: "LO_HTTP_PATH", hint: expect.stringContaining("docs/reference/http-api.md") },
    });
    const put = await send("PUT", "/v1/freeze", {});
    expect([put.status, put.body.code, put.headers.get("allow")]).toEqual([405, "LO_HTTP_METHOD", "GET, HEAD, POST, DELETE"]);
    expect((await send("OPTIONS", "/v1/runs")).headers.get("access-control-allow-origin")).toBe(null);
  });

  it("a request that hangs is answered in time, and the error says that it may still take effect", async () => {
    const { send, operator } = createRig({ clock: clock(), requestTimeoutMs: 100 });
    operator.machines = () => new Promise(() => {});
    const { status, body } = await send("GET", "/v1/machines");
    expect([status, body.code]).toEqual([503, "LO_HTTP_TIMEOUT"]);
  });

  it("a plan may take longer than another request, because it reads devices", async () => {
    const { send, operator } = createRig({ clock: clock(), requestTimeoutMs: 100 });
    operator.plan = () => new Promise(() => {});
    const { body } = await send("POST", "/v1/events?plan=true", { type: "power-cycle", data: { machine: "gpu-01" } });
    expect(JSON.stringify(body)).toContain("Timed out after 700ms");
  });

  it("a stream that opens too late is closed", async () => {
    const { send, operator } = createRig({ clock: clock(), requestTimeoutMs: 100 });
    operator.begin("run-1");
    const { follow } = operator;
    const opens = Promise.withResolvers<void>();
    const opened = Promise.withResolvers<void>();
    operator.follow = async (id, onEntry) => {
      await opens.promise;
      const stop = await follow(id, onEntry);
      opened.resolve();
      return stop;
    };
    expect((await send("GET", "/v1/runs/run-1/events")).status).toBe(503);
    opens.resolve();
    await opened.promise;
    await expect.poll(() => operator.followers()).toBe(0);
  });

  it("answers have headers against caching and sniffing", async () => {
    for (const path of ["/v1/runs", "/nowhere"]) {
      const { headers } = await createRig().send("GET", path);
      expect([headers.get("cache-control"), headers.get("x-content-type-options")]).toEqual(["no-store", "nosniff"]);
    }
  });

  it("changes are logged with the caller's name", async () => {
    const notes: string[] = [];
    const { send } = createRig({ tokens, log: { note: (level, message) => notes.push(`${level} ${message}`) } });
    await send("POST", "/v1/freeze", { reason: "x" }, bearer("operator"));
    await send("GET", "/v1/freeze", undefined, bearer("viewer"));
    await send("POST", "/v1/holds", {}, bearer("operator"));
    expect(notes).toEqual(["info operator-name: POST /v1/freeze: 202", "info operator-name: POST /v1/holds: 422"]);
  });
});

describe("hostile input", () => {
  const { app } = createRig();
  const routes = app.specs.filter(({ path }) => !path.endsWith("/events") || path === "/v1/events");
  const text = fc.oneof(fc.string(), fc.string({ unit: "binary" }), fc.constantFrom("..", "%", "%zz", "%00", "__proto__", "constructor"));
  const field = fc.oneof(fc.jsonValue(), fc.constantFrom("machine", "pool", "on", "off", "r740-01", "2h", true));
  const names = [
    "type",
    "data",
    "id",
    "action",
    "hard",
    "word",
    "step",
    "nonce",
    "digest",
    "approve",
    "scope",
    "name",
    "reason",
    "for",
    "trust",
  ];
  const body = fc.oneof(
    fc.json(),
    fc.string(),
    fc.dictionary(fc.constantFrom(...names, "__proto__"), field).map((one) => JSON.stringify(one)),
  );
  const media = fc.constantFrom("application/json", "application/cloudevents+json", "text/plain", "");
  const header = fc.string().map((one) => encodeURIComponent(one.toWellFormed()));

  it("causes no internal error on any route", async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.constantFrom(...routes),
        text,
        text,
        body,
        media,
        header,
        fc.boolean(),
        async (route, part, query, sent, type, id, ce) => {
          const { raw, operator } = createRig();
          operator.begin("run-1", { status: "parked" });
          operator.write("run-1", parkedFact());
          const safe = encodeURIComponent(part.toWellFormed());
          const path = route.path.replace(/:\w+/g, () => (part.length % 3 === 0 ? "run-1" : part.startsWith("%") ? part : safe || "x"));
          const _search = query === "" ? "" : `?${encodeURI(query.toWellFormed())}`;
          const headers = {
            "content-type": type,
            ...(id === "" ? {} : { "idempotency-key": id, "last-event-id": id }),
            ...(ce ? { "ce-specversion": "1.0", "ce-id": id, "ce-source": safe, "ce-type": "node-lost" } : {}),
          };
          const reply = await raw(route.method, path, route.method === "GET" ? { headers } : { headers, body: sent.toWellFormed() });
          expect(reply.status).not.toBe(500);
          if (reply.status >= 400) expect(await reply.json()).toMatchObject({ status: reply.status, code: expect.stringMatching(/^LO_/) });
        },
      ),
      { numRuns: 600 },
    );
  });
});
