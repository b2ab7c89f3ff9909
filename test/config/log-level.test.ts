import { expect, onTestFinished, test } from "vitest";
import { createClient } from "#adapters/chat/request.ts";
import { atLevel } from "#config/serve/log-level.ts";
import { tracePort } from "#config/wire/trace.ts";
import { systemClock } from "#events";
import { debug } from "#events/util/debug.ts";
import { createRig } from "#test/adapters/cli/rig.ts";

function logAt(level) {
  const lines: string[] = [];
  const log = atLevel(level, { fact: () => lines.push("fact"), note: (_, message) => lines.push(message.replace(/ in \d+ ms$/, "")) });
  onTestFinished(log.close);
  return { lines, log };
}

test.each([
  ["debug", "debug fact info warn error"],
  ["info", "fact info warn error"],
  ["warn", "warn error"],
  ["error", "error"],
])("level %s logs: %s", (level, expected) => {
  const { lines, log } = logAt(level);
  debug(() => "debug");
  log.fact({}, { is: "released" });
  for (const other of ["info", "warn", "error"]) log.note(other, other);
  expect(lines.join(" ")).toBe(expected);
});

test("--log-level overrides the variable, and an unknown level is refused", async () => {
  const levels: string[] = [];
  const { run } = await createRig({ hooks: { env: { LIGHTSOUT_LOG_LEVEL: "DEBUG" }, serve: ({ logLevel }) => levels.push(logLevel) } });
  await run("serve");
  await run("serve", "--log-level", "warn");
  expect(await run("serve", "--log-level", "loud")).toMatchObject({ exit: 2, err: expect.stringContaining("debug, info, warn, error") });
  expect(levels).toEqual(["debug", "warn"]);
});

test("the debug log has no argument, result, error text, chat URL or session id", async () => {
  const device = { read: async () => ({ state: "s3cret" }), apply: (text) => Promise.reject(new TypeError(text)) };
  const port = { of: () => device, outlets: () => [device] };
  expect(tracePort("talos", port)).toBe(port);
  const { served } = await createRig();
  const { lines } = logAt("debug");
  expect(await tracePort("outlet", port).outlets("w-01")[0].read()).toEqual({ state: "s3cret" });
  await expect(tracePort("talos", port).of("w-01").apply("s3cret")).rejects.toThrow("s3cret");
  const chat = createClient({ name: "ntfy", key: "ntfy", clock: systemClock, secrets: [] });
  await chat.call({ url: `${served.url}/s3cret`, body: "s3cret" }, new AbortController().signal);
  await fetch(`${served.url}/redfish/v1/Sessions/s3cret`);
  const redfish = `redfish GET ${served.url}/redfish/v1/Sessions/(hidden): 404`;
  expect(lines).toEqual(
    expect.arrayContaining(["w-01 outlet.read: ok", "w-01 talos.apply: failed (TypeError)", "ntfy POST: 404", redfish]),
  );
  expect(lines.join()).not.toContain("s3cret");
});
