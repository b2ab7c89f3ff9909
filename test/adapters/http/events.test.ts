import { describe, expect, it } from "vitest";
import { bearer, createRig, tokens } from "./rig.ts";

const lost = { type: "node-lost", data: { machine: "r740-01" } };
const structured = { specversion: "1.0", id: "a-1", source: "monitor", ...lost };
const asCloudEvent = { "content-type": "application/cloudevents+json; charset=utf-8" };
const binary = { "ce-specversion": "1.0", "ce-id": "a%201", "ce-source": "monitor", "ce-type": "node-lost" };

describe("POST /v1/events", () => {
  it("accepts an event with the source of the API and the caller's name, and answers which runs it starts", async () => {
    const { send, operator } = createRig();
    operator.starts("run-1");
    const { status, body } = await send("POST", "/v1/events", { ...lost, id: "mine" });
    expect([status, body]).toEqual([202, { id: "mine", runs: ["run-1"], repeated: false }]);
    expect(operator.accepted).toEqual([{ ...lost, id: "mine", origin: "operator", source: "lightsout/http", actor: "local" }]);
    expect((await send("POST", "/v1/events", { ...lost, id: "mine" })).body.repeated).toBe(true);
  });

  it("reads structured CloudEvents, and marks the source of their producer", async () => {
    const { send, operator } = createRig();
    const event = { ...structured, time: "2026-01-01T00:00:00Z", traceparent: "an extension" };
    expect((await send("POST", "/v1/events", event, asCloudEvent)).status).toBe(202);
    const about = { id: "a-1", source: "lightsout/http/monitor", time: "2026-01-01T00:00:00Z" };
    expect(operator.accepted).toEqual([{ ...lost, ...about, origin: "operator", actor: "local" }]);
  });

  it("reads binary CloudEvents", async () => {
    const { send, operator } = createRig();
    expect((await send("POST", "/v1/events", lost.data, binary)).status).toBe(202);
    expect(operator.accepted).toEqual([{ ...lost, id: "a 1", source: "lightsout/http/monitor", origin: "operator", actor: "local" }]);
  });

  it.each([
    ["null attributes", { time: null, subject: null, datacontenttype: null, data_base64: null }],
    ["JSON in data_base64", { data: undefined, data_base64: btoa(JSON.stringify(lost.data)) }],
  ])("reads a CloudEvent with %s", async (_, change) => {
    const { send, operator } = createRig();
    expect((await send("POST", "/v1/events", { ...structured, ...change }, asCloudEvent)).status).toBe(202);
    expect(operator.accepted).toEqual([{ ...lost, id: "a-1", source: "lightsout/http/monitor", origin: "operator", actor: "local" }]);
  });

  it("reads a binary CloudEvent without a content type, but no other body", async () => {
    const { raw } = createRig();
    const post = (body, headers) => raw("POST", "/v1/events", { headers, body: Buffer.from(JSON.stringify(body)) });
    expect([(await post(lost.data, binary)).status, (await post(lost, {})).status]).toEqual([202, 415]);
  });

  it("takes the event's id from Idempotency-Key", async () => {
    const { send, operator } = createRig();
    await send("POST", "/v1/freeze", { reason: "x" }, { "idempotency-key": "once" });
    expect(operator.accepted[0]?.id).toBe("once");
  });

  it("refuses an Idempotency-Key that is not a valid id, even if the body has an id", async () => {
    const { send, operator } = createRig();
    for (const path of ["/v1/events", "/v1/events?plan=true"]) {
      const reply = await send("POST", path, { ...lost, id: "mine" }, { "idempotency-key": "x".repeat(257) });
      expect([reply.status, reply.body.code]).toEqual([422, "LO_HTTP_INVALID"]);
      expect(reply.body.detail).toContain("Idempotency-Key");
    }
    expect(operator.accepted).toEqual([]);
  });

  it("answers with a plan and does nothing", async () => {
    const { send, operator } = createRig();
    const reply = await send("POST", "/v1/events?plan=true", lost);
    expect([reply.status, reply.body]).toEqual([200, { plan: [expect.objectContaining({ stops: "a person is asked" })] }]);
    expect([operator.accepted.length, operator.planned.length]).toEqual([0, 1]);
    const power = await send("POST", "/v1/machines/r740-01/power?plan=true", { action: "off", hard: true });
    expect([power.status, operator.accepted.length]).toEqual([200, 0]);
    expect(operator.planned[1]).toMatchObject({ type: "power-off-requested", data: { machine: "r740-01", hard: true } });
  });

  it.each(["plan=yes", "plan=", "plan=1", "Plan=true", "dry-run=true", "plan=false&plan=true"])("?%s never acts", async (query) => {
    const { send, operator } = createRig();
    const { status, body } = await send("POST", `/v1/events?${query}`, lost);
    expect([status, body.code, operator.accepted.length]).toEqual([400, "LO_HTTP_QUERY", 0]);
  });

  it.each<[string, unknown, Record<string, string>, number, string]>([
    ["malformed JSON", "{", {}, 400, "LO_HTTP_JSON"],
    ["a body of no type", "x=1", { "content-type": "application/x-www-form-urlencoded" }, 415, "LO_HTTP_MEDIA_TYPE"],
    ["a batch", [structured], { "content-type": "application/cloudevents-batch+json" }, 415, "LO_HTTP_MEDIA_TYPE"],
    ["no body", undefined, {}, 422, "LO_HTTP_INVALID"],
    ["null", "null", {}, 422, "LO_HTTP_INVALID"],
    ["a list", [lost], {}, 422, "LO_HTTP_INVALID"],
    ["a misspelt field", { ...lost, idd: "1" }, {}, 422, "LO_HTTP_INVALID"],
    ["an id that splits headers", { ...lost, id: "a\r\nNats-Expected-Stream: x" }, {}, 422, "LO_HTTP_INVALID"],
    ["an id of half a character", { ...lost, id: "\ud800" }, {}, 422, "LO_HTTP_INVALID"],
    ["an endless id", { ...lost, id: "x".repeat(257) }, {}, 422, "LO_HTTP_INVALID"],
    ["an older CloudEvent", { ...structured, specversion: "0.3" }, asCloudEvent, 422, "LO_HTTP_INVALID"],
    ["a CloudEvent without an id", { ...structured, id: "" }, asCloudEvent, 422, "LO_HTTP_INVALID"],
    ["both bytes and data", { ...structured, data_base64: "e30=" }, asCloudEvent, 422, "LO_HTTP_INVALID"],
    ["bytes that are not JSON", { ...structured, data: undefined, data_base64: "/w==" }, asCloudEvent, 422, "LO_HTTP_INVALID"],
    ["a binary CloudEvent without a type", lost.data, { ...binary, "ce-type": "" }, 422, "LO_HTTP_INVALID"],
    ["a binary id with a line break", lost.data, { ...binary, "ce-id": "a%0ab" }, 422, "LO_HTTP_INVALID"],
    ["an unknown type", { type: "reboot-everything" }, {}, 404, "LO_EVENT_UNKNOWN"],
    ["an internal type", { type: "node-ready", data: { machine: "r740-01", bootID: "x" } }, {}, 403, "LO_EVENT_FORBIDDEN"],
    ["data that does not fit", { type: "node-lost", data: {} }, {}, 422, "LO_EVENT_INVALID"],
    ["an unknown machine", { type: "node-lost", data: { machine: "r750" } }, {}, 404, "LO_UNKNOWN_MACHINE"],
  ])("refuses %s", async (_, body, headers, status, code) => {
    const { send, operator } = createRig();
    const reply = await send("POST", "/v1/events", body, headers);
    expect([reply.status, reply.body.code, reply.body.status]).toEqual([status, code, status]);
    expect(reply.headers.get("content-type")).toBe("application/problem+json");
    expect(operator.accepted).toEqual([]);
  });

  it("refuses a body that is not UTF-8 or is nested too deeply", async () => {
    const { raw, send } = createRig();
    const headers = { "content-type": "application/json" };
    const bytes = await raw("POST", "/v1/events", { body: new Uint8Array([0x22, 0xff, 0x22]), headers });
    expect([bytes.status, await bytes.json()]).toEqual([400, expect.objectContaining({ code: "LO_HTTP_JSON" })]);
    const deep = `{"type":"node-lost","data":${"[".repeat(100_000)}${"]".repeat(100_000)}}`;
    expect(await send("POST", "/v1/events", deep)).toMatchObject({ status: 400, body: { code: "LO_HTTP_JSON" } });
  });

  it("checks decisions in the same way as the route for decisions", async () => {
    const { send, operator } = createRig();
    operator.begin("run-1");
    const data = { run: "run-1", step: "agree", nonce: "n", digest: "d", approve: true };
    expect(await send("POST", "/v1/events", { type: "approval-decided", data })).toMatchObject({ status: 409 });
    expect(await send("POST", "/v1/events", { type: "run-cancel-requested", data: { run: "no" } })).toMatchObject({ status: 404 });
    expect(operator.accepted).toEqual([]);
  });
});

describe("POST /v1/dead/:seq/replay", () => {
  it("sends the event as a new event of the caller, with the old one as its cause", async () => {
    const { send, operator } = createRig();
    expect((await send("POST", "/v1/dead/7/replay")).status).toBe(202);
    expect(operator.accepted).toEqual([
      { ...lost, id: "event-1", origin: "operator", source: "lightsout/replay", actor: "local", cause: "dead-7" },
    ]);
  });

  it("requires the role that the event itself requires: an operator cannot change trust with it", async () => {
    const { send, operator } = createRig({ tokens });
    const reply = await send("POST", "/v1/dead/8/replay", undefined, bearer("operator"));
    expect([reply.status, reply.body.detail]).toEqual([403, expect.stringContaining("Changing trust needs the role admin")]);
    expect(operator.accepted).toEqual([]);
    expect((await send("POST", "/v1/dead/8/replay", undefined, bearer("admin"))).status).toBe(202);
  });

  it("lets only an admin accept a file that lacks machines, even if another worker has refused the file", async () => {
    const { send, operator } = createRig({ tokens });
    const event = { type: "inventory-accepted", data: { id: "3f9c2a77b1d0" } };
    expect((await send("POST", "/v1/events", event, bearer("operator"))).status).toBe(403);
    expect((await send("POST", "/v1/events", event, bearer("admin"))).body).toMatchObject({ code: "LO_INVENTORY_UNKNOWN" });
    const commands = ["lightsout config check", "lightsout config accept 3f9c2a77b1d0"];
    operator.attention = async () => [
      { id: "configuration/rack-b", severity: "normal", what: "It lacks machines", machines: [], commands, since: "2026-01-01T00:00:00Z" },
    ];
    expect((await send("POST", "/v1/events", event, bearer("admin"))).status).toBe(202);
    expect(operator.accepted).toMatchObject([{ actor: "admin-name", data: event.data }]);
  });
});
