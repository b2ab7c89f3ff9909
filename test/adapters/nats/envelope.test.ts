import { headers } from "@nats-io/transport-node";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parseEnvelope } from "#adapters/nats/envelope.ts";
import { encodeToken } from "#events";

const prefix = "lightsout.lab.in";
const bytes = (value: unknown) => new TextEncoder().encode(typeof value === "string" ? value : JSON.stringify(value));

function parse(subject: string, value: unknown, head: Record<string, string> = {}) {
  const list = headers();
  for (const [name, text] of Object.entries(head)) list.set(name, text);
  return parseEnvelope(prefix, { subject, data: bytes(value), headers: list });
}

describe("plain JSON", () => {
  test("takes type and key from the subject, decoded", () => {
    expect(parse(`${prefix}.power-cycle.${encodeToken("node 1.lab")}`, { reason: "stuck" })).toEqual({
      envelope: { type: "power-cycle", key: "node 1.lab", body: { reason: "stuck" } },
    });
    expect(parse(`${prefix}.scale-up`, "")).toEqual({ envelope: { type: "scale-up", key: "", body: {} } });
  });
  test("is refused with a reason if it is not JSON or names no event type", () => {
    expect(parse(`${prefix}.power-cycle.n1`, "{oops")).toEqual({ why: "the message is not JSON" });
    expect(parse(prefix, {})).toEqual({ why: expect.stringContaining("names no event type") });
    expect(parse(`${prefix}.a`, `"${"x".repeat(300_000)}"`)).toEqual({ why: expect.stringContaining("300002 bytes") });
  });
});

test.each(["two\nlines", "x".repeat(257), "half \ud83d"])("a CloudEvent's id must be one line of limited length: %j", (id) => {
  const event = { specversion: "1.0", type: "node-lost", source: "monitor", id, data: {} };
  expect(parse(prefix, event, { "Content-Type": "application/cloudevents+json" })).toEqual({ why: expect.stringContaining("one line") });
});

describe("CloudEvents", () => {
  const event = { specversion: "1.0", type: "node-lost", subject: "n1", source: "monitor", id: "7", data: { machine: "n1" } };
  const envelope = { type: "node-lost", key: "n1", body: { machine: "n1" }, origin: { source: "monitor", id: "7" } };
  test("can be structured", () => {
    expect(parse(prefix, event, { "Content-Type": "application/cloudevents+json; charset=utf-8" })).toEqual({ envelope });
  });
  test("can be binary, with percent-encoded headers in any case", () => {
    const head = { "Ce-Specversion": "1.0", "ce-type": "node-lost", "ce-subject": "n%31", "CE-Source": "monitor", "ce-id": "7" };
    expect(parse(`${prefix}.ignored`, { machine: "n1" }, head)).toEqual({ envelope });
  });
  test.each([
    [{ specversion: "0.3" }, /specversion is "0.3"/],
    [{ type: "" }, /no type/],
    [{ source: undefined }, /no source or no id/],
    [{ subject: 4 }, /subject is not a string/],
  ])("are refused with %j", (change, why) => {
    expect(parse(prefix, { ...event, ...change }, { "content-type": "application/cloudevents+json" })).toEqual({
      why: expect.stringMatching(why),
    });
  });
});

describe("CloudEvents as SDKs send them", () => {
  const event = { specversion: "1.0", id: "1", source: "monitor", type: "node-lost" };
  const data = { reason: "überhitzt" };
  const envelope = { type: "node-lost", key: "n1", body: data, origin: { source: "monitor", id: "1" } };
  const binary = { "ce-specversion": "1.0", "ce-id": "1", "ce-source": "monitor", "ce-type": "node-lost" };
  const names = { isEventType: (name) => ["node-lost", "bridged"].includes(name), isMachine: (name) => ["n1", "n2"].includes(name) };
  const atSite = (suffix: string, value: object) => parseEnvelope(prefix, { subject: prefix + suffix, data: bytes(value) }, names);

  test.each([
    ["no headers", { ...event, datacontenttype: "application/json", time: "2026-01-01T00:00:00.123456789Z", data }, {}],
    ["a content type", { ...event, data }, { "Content-Type": "application/cloudevents+json" }],
    ["ce- headers", data, binary],
    ["bytes", { ...event, data_base64: Buffer.from(JSON.stringify(data)).toString("base64") }, {}],
    ["null attributes", { ...event, subject: null, time: null, data_base64: null, data }, {}],
  ])("with %s, the subject gives the machine and limits the type", (_, body, head) => {
    expect(parse(`${prefix}.node-lost.n1`, body, head)).toEqual({ envelope });
    expect(parse(`${prefix}.gpu-fault.n1`, body, head)).toEqual({ why: expect.stringContaining("names the event type gpu-fault") });
  });
  test.each(["/w==", "e30=!", "b29wcw==", 7])("data_base64 %j is refused", (encoded) => {
    expect(parse(prefix, { ...event, data_base64: encoded })).toEqual({ why: expect.stringContaining("not base64-encoded JSON") });
  });
  test.each([
    ["", "n1"],
    [".events.batch-7", "n1"],
    [".node-lost.n1", "alert-17"],
  ])("the NATS subject %j agrees with the event's subject %j", (suffix, subject) => {
    expect(atSite(suffix, { ...event, subject, data })).toEqual({ envelope });
  });
  test.each([".node-lost.n1", ".events.n1"])("%s refuses another machine", (suffix) => {
    expect(atSite(suffix, { ...event, subject: "n2" })).toEqual({ why: expect.stringContaining("names another machine") });
  });
  test("another system's CloudEvent can be the data of a site's event", () => {
    const foreign = { ...event, type: "com.example.built", data };
    expect(atSite(".bridged", foreign)).toEqual({ envelope: { type: "bridged", key: "", body: foreign } });
  });
});

test("any bytes with any headers are accepted or refused with a reason", () => {
  const name = fc.constantFrom("content-type", "ce-specversion", "ce-type", "ce-subject", "ce-id", "ce-source");
  const value = fc.oneof(
    fc.constantFrom("1.0", "application/cloudevents+json", "%zz"),
    fc.string().filter((text) => !/[\r\n]/.test(text)),
  );
  fc.assert(
    fc.property(fc.oneof(fc.uint8Array(), fc.json().map(bytes)), fc.dictionary(name, value), fc.string(), (data, head, tail) => {
      const list = headers();
      for (const [key, text] of Object.entries(head)) list.set(key, text);
      const parsed = parseEnvelope(prefix, { subject: `${prefix}.${tail}`, data, headers: list });
      if ("why" in parsed) expect(parsed.why).not.toBe("");
      else expect(parsed.envelope.type).not.toBe("");
    }),
  );
});
