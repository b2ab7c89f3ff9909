import { expect, test } from "vitest";
import { tokenDigest } from "#adapters/http/token.ts";
import { parseConfig } from "#config/load.ts";
import { triggerConnection } from "#config/schema/nats.ts";

const parse = (text: string) => parseConfig(text, { file: "lightsout.yaml", folder: "/nonexistent", env: { T: "secret" } });

test("a URL alone turns on neither operator events nor the feed", () => {
  expect(parse("nats: nats://bus.example").nats).toEqual({ servers: ["nats://bus.example:4222"], operatorEvents: false, feed: false });
});

test.for(["tls://bus.example:4222", "nats://127.0.0.1:4222", "nats://[::1]:4222"])("operator events are allowed on %s", (url) => {
  for (const text of [`nats: { servers: "${url}", operatorEvents: true }`, `store: "${url}"\nnats: { operatorEvents: true }`])
    expect(triggerConnection(parse(text))?.servers).toEqual([url]);
});

test.for([
  ["nats: { feed: true }", "the store is not on NATS"],
  ["nats: wss://bus.example", "WebSocket"],
  ['nats: { servers: "nats://127.0.0.1,nats://bus.example", operatorEvents: true }', "unencrypted"],
  ["store: nats://bus.example\nnats: { operatorEvents: true }", "unencrypted"],
  [`store: nats://bus.example\nnats: { auth: { token: "\${env:T}" } }`, "No servers are given"],
  ['nats: { servers: "nats://bus.example", auth: { user: a } }', "must be set together"],
])("%s is refused", ([text, why]) => {
  expect(() => parse(text)).toThrow(why);
});

test("a program does not count as a second person", () => {
  const tokens = ["ana", "ci"].map((name) => ({ name, role: "operator", program: name === "ci", sha256: tokenDigest(name) }));
  expect(() => parse(JSON.stringify({ approvals: { wipes: "somebody-else" }, http: { tokens } }))).toThrow("A second approver is required");
});
