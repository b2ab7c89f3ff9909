import { expect, test } from "vitest";
import { createRig } from "./rig.ts";

const line = (text: string) => `kern:  notice: [2026-01-01T00:00:00.5Z]: ${text}\n`;
const boot = line("Linux version 6.18.1-talos");

test.for([
  ["no file", [], []],
  ["the first boot", [boot + line("now")], []],
  ["three boots", [boot + line("old") + boot + line("last") + boot + line("now")], ["Linux version 6.18.1-talos", "last"]],
  ["a line that a power cut has torn", [`${line("las").trimEnd()}\0\0${boot}`], ["las"]],
  ["a rotation in the previous boot", [line("last") + boot, line("earlier")], ["earlier", "last"]],
  ["a rotation in this boot", [line("now"), line("last") + boot], ["last"]],
])("the previous boot's kernel log with %s", async ([, [current, rotated], expected]) => {
  const { host, machine } = await createRig();
  host.kernelLog.file = (path) => ({ "/var/log/kernel.log": current, "/var/log/kernel.log.1": rotated })[path];
  expect((await machine.previousKernelLog()).map((text) => text.split("]: ")[1])).toEqual(expected);
});

test("a line survives the next boot, and only an admin may read it", async () => {
  const { host, machine } = await createRig();
  host.kernelLog.write("last words");
  host.kernelLog.clear();
  expect((await machine.previousKernelLog()).at(-1)).toContain("last words");
  await expect((await createRig({ roles: ["os:reader"] })).machine.previousKernelLog()).rejects.toMatchObject({ code: "LO_TALOS_AUTH" });
});
