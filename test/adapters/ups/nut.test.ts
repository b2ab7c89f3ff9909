import type { Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { createNut } from "#adapters/ups/nut.ts";
import { startNut } from "#test/lab/nut.ts";

async function start(variables: Record<string, string>, timeoutMs = 30_000) {
  const nut = await startNut("eaton", { "ups.status": "OB DISCHRG", ...variables });
  onTestFinished(async () => nut[Symbol.asyncDispose]());
  return { nut, ups: createNut({ name: "eaton", server: "127.0.0.1", port: nut.port, timeoutMs }) };
}

test("reads a UPS with one command, and never logs in", async () => {
  const { nut, ups } = await start({ "battery.charge": "0", "battery.runtime": "90", "ups.realpower": "812.4" });
  expect(await ups.read()).toEqual({ status: ["OB", "DISCHRG"], charge: 0, runtimeMs: 90_000, watts: 812 });
  expect(nut.commands).toEqual(["LIST VAR eaton"]);
});

test("a number that is missing or makes no sense is absent, not 0", async () => {
  const { ups } = await start({ "battery.charge": "", "battery.runtime": "-1", "ups.load": "40" });
  expect(await ups.read()).toStrictEqual({ status: ["OB", "DISCHRG"] });
});

test.each<[string, (socket: Socket) => void]>([
  ["ERR DATA-STALE", (socket) => socket.write("ERR DATA-STALE\n")],
  ["SSH-2.0", (socket) => socket.write("SSH-2.0\r\n")],
  ["before the response was complete", (socket) => socket.end('BEGIN LIST VAR eaton\nVAR eaton ups.status "OL"\n')],
  ["too long", (socket) => socket.write("x".repeat(300_000))],
])("there is no reading after: %s", async (seen, fault) => {
  const { nut, ups } = await start({});
  nut.fault = fault;
  await expect(ups.read()).rejects.toThrow(seen);
});

test("gives up on a server that does not answer", async () => {
  const { nut, ups } = await start({}, 50);
  nut.fault = () => undefined;
  await expect(ups.read()).rejects.toThrow("no answer in 50ms");
});
