import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { demo } from "#config/commands/demo/demo.ts";
import { startLab } from "#config/commands/demo/lab.ts";
import { eventually } from "#test/eventually.ts";
import { startParts } from "./parts.ts";
import { createRack } from "./rack.ts";

const fail = (message: string) => Promise.reject(new Error(message));

test("parts are closed once, newest first, also if one of them fails to close", async () => {
  const closed = [];
  const close = await startParts(async (parts) => {
    parts.add({ close: () => closed.push("first") });
    parts.onClose(() => fail("stuck"));
    parts.onClose(() => closed.push("last"));
    return parts.close;
  });
  expect(closed).toEqual([]);
  await expect(close()).rejects.toThrow("stuck");
  await close();
  expect(closed).toEqual(["last", "first"]);
});

test("a failure to close does not hide why the start has failed", async () => {
  const starting = startParts((parts) => {
    parts.onClose(() => fail("stuck"));
    return fail("no port");
  });
  await expect(starting).rejects.toThrow(/no port.*stuck/);
});

const log = { fact: () => undefined, note: () => undefined };
const box = { name: "a", model: "Box", bmc: "ipmi", mains: ["shelly"] };
const listening = () => process.getActiveResourcesInfo().filter((kind) => kind === "TCPServerWrap" || kind === "UDPWrap").length;

test.for([
  ["a rack whose second BMC", () => createRack({ scale: 1, machines: [box, { ...box, name: "b", bmc: "unknown" }] }), TypeError],
  ["a rack whose second outlet", () => createRack({ scale: 1, machines: [{ ...box, mains: ["shelly", "unknown"] }] }), TypeError],
  ["a lab whose cluster", () => startLab({ log, machines: [box], cluster: () => fail("no cluster") }), "no cluster"],
  ["a demo whose Lightsout", () => demo({ story: "functions", once: true, store: "unknown", log, out: () => undefined }), "store"],
])("%s cannot start leaves no server and no folder", async ([, start, error]) => {
  const temporary = mkdtempSync(join(tmpdir(), "lightsout-parts-"));
  vi.stubEnv("TMPDIR", temporary);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(temporary, { recursive: true });
  });
  const before = listening();
  await expect(start()).rejects.toThrow(error);
  await eventually(() => expect(listening()).toBeLessThanOrEqual(before));
  expect(readdirSync(temporary)).toEqual([]);
});
