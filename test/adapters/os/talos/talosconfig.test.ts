import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { createTalos, findTalosconfig } from "#adapters/os/talos/mod.ts";
import { loadTalosconfig } from "#adapters/os/talos/talosconfig.ts";
import { LightsoutError, systemClock } from "#events";
import { authority, createRig } from "./rig.ts";

const good = authority.talosconfig(["os:admin"]);
const secrets = [...good.matchAll(/(?:ca|crt|key): (\S+)/g)].map(([, secret = ""]) => secret);

function fault(text: string, context?: string): LightsoutError {
  try {
    loadTalosconfig({ text, ...(context === undefined ? {} : { context }) });
  } catch (error) {
    if (error instanceof LightsoutError) return error;
    throw error;
  }
  throw new Error("expected an error");
}

test("reads a talosconfig with its Ed25519 key, roles and expiry date", () => {
  const { context, key, roles, expiresAt } = loadTalosconfig({ text: authority.talosconfig(["os:operator", "os:etcd:backup"]) });
  expect({ context, roles }).toEqual({ context: "lab", roles: ["os:operator", "os:etcd:backup"] });
  expect(key).toMatch(/^-----BEGIN PRIVATE KEY-----/);
  expect(Math.round((expiresAt - Date.now()) / 86_400_000)).toBe(365);
});

test("can use another context than the current one", () => {
  const two = good.replace("contexts:\n", "contexts:\n    empty:\n        endpoints: []\n");
  expect(loadTalosconfig({ text: two }).context).toBe("lab");
  expect(fault(two, "empty")).toMatchObject({
    code: "LO_CONFIG",
    message: "the talosconfig: the ca of its context empty is not a base64-encoded PEM",
    hint: expect.stringContaining("talosctl config new"),
  });
});

test.each(["endpoints: []", "target: 10.0.0.1", ""])("needs no endpoints, which talosctl gen config leaves empty: %j", (line) => {
  expect(loadTalosconfig({ text: good.replace(/endpoints:\n.*\n/, `${line}\n`) })).toEqual(loadTalosconfig({ text: good }));
});

describe("an error names the problem and the fix, and shows no secret", () => {
  test.each([
    ["nothing", "", "is not a talosconfig"],
    ["a list", "- a\n- b\n", "is not a talosconfig"],
    ["no current context", good.replace("context: lab", "context: ''"), "has no current context"],
    ["an unknown context", good.replace("context: lab", "context: prod"), "has no context prod"],
    ["no key", good.replace(/ {8}key: .*\n/, ""), "the key of its context lab is not a base64-encoded PEM"],
    [
      "an invalid crt",
      good.replace(/crt: .*/, `crt: ${Buffer.from("-----BEGIN CERTIFICATE-----\nAAAA\n").toString("base64")}`),
      "cannot read the crt",
    ],
    [
      "a key that does not belong to the crt",
      good.replace(/key: .*/, /key: .*/.exec(authority.talosconfig(["os:admin"]))?.[0] ?? ""),
      "the key does not belong to the crt",
    ],
    [
      "Omni",
      good.replace("        ca:", "        auth:\n            siderov1:\n                identity: a@b.c\n        ca:"),
      "logs in through Omni",
    ],
    ["a context called constructor", good.replace("context: lab", "context: constructor"), "has no context constructor"],
  ])("%s", (_, text, why) => {
    const error = fault(text);
    expect(error.code).toBe("LO_CONFIG");
    expect(error.message).toContain(why);
    expect(error.hint).toContain("talos");
    for (const secret of secrets) expect(error.message + error.hint).not.toContain(secret.slice(0, 30));
  });
});

test("an error names the file and the command", async () => {
  const folder = await mkdtemp(join(tmpdir(), "lightsout-talosconfig-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, "config");
  expect(() => loadTalosconfig({ file })).toThrow(`${file}: cannot be read (ENOENT)`);
  await writeFile(file, good.replace(/crt: .*/, "crt: none"));
  const make = () => createTalos({ talosconfig: { file }, addressOf: () => undefined, clock: systemClock });
  expect(make).toThrow(
    expect.objectContaining({
      message: `${file}: the crt of its context lab is not a base64-encoded PEM`,
      hint: expect.stringContaining(`--talosconfig ${file} config new`),
    }),
  );
});

test("a renewed file is used at the next connection, and an error is thrown if it became invalid", async () => {
  const folder = await mkdtemp(join(tmpdir(), "lightsout-talosconfig-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, "config");
  await writeFile(file, authority.talosconfig(["os:reader"]));
  const { machine, talos, box } = await createRig({ talos: { talosconfig: { file } } });
  await machine.version();
  expect(talos.credential().roles).toEqual(["os:reader"]);
  await writeFile(file, authority.talosconfig(["os:admin"]));
  expect(talos.credential().roles).toEqual(["os:admin"]);
  box.os.host.press("reset", "test");
  await expect.poll(() => box.os.serving()).toBe(true);
  await machine.bootId();
  expect(box.calls.at(-1)?.roles).toEqual(["os:admin"]);
  await writeFile(file, "garbage: true");
  expect(() => talos.credential()).toThrow("is not a talosconfig");
  box.os.host.press("reset", "test");
  await expect.poll(() => box.os.serving()).toBe(true);
  await expect(machine.version()).rejects.toMatchObject({ code: "LO_TALOS_AUTH", effect: "none" });
});

test("looks for the file in the same places as talosctl", () => {
  const nowhere = () => false;
  expect(findTalosconfig({ TALOSCONFIG: "/a/b", HOME: "/root" }, nowhere)).toBe("/a/b");
  expect(findTalosconfig({ TALOS_HOME: "/t", HOME: "/root" }, (file) => file === "/t/config")).toBe("/t/config");
  expect(findTalosconfig({ HOME: "/root" }, (file) => file.startsWith("/var/run"))).toBe("/var/run/secrets/talos.dev/config");
  expect(findTalosconfig({ HOME: "/root" }, nowhere)).toBe("/root/.talos/config");
});

test("returns a configuration or LO_CONFIG, whatever the file contains", () => {
  const lines = good.split("\n");
  const damaged = fc.oneof(
    fc.string(),
    fc.tuple(fc.nat(lines.length - 1), fc.string()).map(([at, line]) => lines.with(at, line).join("\n")),
    fc.tuple(fc.nat(good.length), fc.nat(40)).map(([at, length]) => good.slice(0, at) + good.slice(at + length)),
    fc.json(),
  );
  fc.assert(
    fc.property(damaged, (text) => {
      try {
        expect(loadTalosconfig({ text }).cert).toContain("BEGIN CERTIFICATE");
      } catch (error) {
        expect(error).toMatchObject({ code: "LO_CONFIG" });
      }
    }),
    { numRuns: 300 },
  );
});
