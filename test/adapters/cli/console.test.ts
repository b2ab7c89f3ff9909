import { createHash } from "node:crypto";
import { expect, it } from "vitest";
import { createScreenFilter, resetScreen } from "#adapters/cli/screen-filter.ts";
import type { Terminal } from "#adapters/cli/shell.ts";
import type { Note } from "#adapters/operator/port.ts";
import { basicPower } from "#adapters/power/unsupported.ts";
import { createMemoryStore, createSettings, systemClock } from "#events";
import { saveFindings } from "#functions/monitoring/crashes/records.ts";
import { createConsoles } from "#functions/operator/console.ts";
import { createFakeWorld } from "#functions/testing/mod.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";
import { rigsPerTest, settled, watch } from "#test/adapters/power/ipmi/rig.ts";
import { eventually } from "#test/eventually.ts";
import { createRig } from "./rig.ts";

const makeBmc = rigsPerTest();
const roles = ["viewer", "operator", "admin"] as const;
const tokens = roles.map((role) => ({ name: role, role, sha256: createHash("sha256").update(role).digest("hex") }));

/** The command line, the API and an IPMI BMC of `m1`. The BMC of `plain` can do little, and `bare` has none. */
async function start({ atTerminal = true, pass }: { atTerminal?: boolean; pass?: (datagram: Buffer) => Buffer[] } = {}) {
  const { bmc, client, host, power } = await makeBmc(pass && { pass });
  const { inventory } = createFakeWorld(systemClock, { machines: ["m1", "plain", { name: "bare", withoutBmc: true }] }).ports;
  const { capabilities, identity, off, on, state } = power;
  const plain = basicPower({ machine: "plain", capabilities, identity, off, on, state });
  const [notes, logged]: [Note[], string[]] = [[], []];
  const site = { isHeld: false };
  const hold = { scope: "machine", name: "m1", reason: "console", by: "admin", since: "" } as const;
  const store = createMemoryStore({ clock: systemClock });
  const settings = { ...createSettings(store), holds: async () => (site.isHeld ? [hold] : []) };
  const told = { frozen: async () => undefined, note: (note: Note) => void notes.push(note) };
  const of = (name: string) => (name === "m1" ? power : plain);
  const consoles = createConsoles(
    { clock: systemClock, settings, store },
    { inventory, power: { of }, consoleOf: (name) => of(name).openConsole },
    told,
  );
  const screen = { shown: "", isRaw: false, press: (_: string): void => undefined };
  const terminal: Terminal = {
    ask: async () => "",
    askSecret: async () => "",
    raw(onKeys) {
      Object.assign(screen, { isRaw: true, press: (keys: string) => onKeys(Buffer.from(keys)) });
      const write = (text: string) => void Object.assign(screen, { shown: screen.shown + text });
      return { write, restore: () => void Object.assign(screen, { isRaw: false }) };
    },
  };
  const app = { tokens, log: { note: (_: string, line: string) => void logged.push(line) } };
  const { run, served } = await createRig({
    real: { ...createFakeOperator(), ...consoles, ...told },
    app,
    hooks: atTerminal ? { terminal } : {},
  });
  const as = (role: (typeof roles)[number], ...argv: string[]) => run("--token", role, ...argv);
  const opened = () => eventually(() => expect(notes.at(-1)?.detail).toContain("opened"));
  const raw = () => eventually(() => expect(screen.isRaw).toBe(true));
  return { as, bmc, client, consoles, host, logged, notes, opened, raw, screen, served, site, store };
}

it("log shows the BMC's event log, and says so where there is none", async () => {
  const { as, host } = await start();
  expect((await as("operator", "log", "m1")).out).toBe("The event log of m1 is empty");
  host.press("force-off", "finger");
  await settled(host, "off");
  host.press("on", "finger");
  expect((await as("operator", "log", "m1")).out.split("\n")).toHaveLength(3);
  const newest = JSON.parse((await as("operator", "log", "m1", "--limit", "1", "--json")).out);
  expect(newest).toMatchObject({ machine: "m1", entries: [{ power: "turned-on" }] });
  for (const command of ["log", "console"]) {
    expect(await as("operator", command, "plain")).toMatchObject({
      exit: 1,
      err: expect.stringContaining("not available from this kind of BMC"),
    });
    expect(await as("operator", command, "bare")).toMatchObject({ exit: 1, err: expect.stringContaining("it has no BMC") });
  }
  expect((await as("operator", "log", "m1", "--limit", "0")).exit).toBe(2);
});

it("log --crashes shows the full text to operators only", async () => {
  const { as, store } = await start();
  expect((await as("operator", "log", "m1", "--crashes")).out).toBe("No crash evidence is stored for m1");
  const telling = { line: "Oops: 0000", signature: "Oops: #", rank: 2 };
  const findings = [
    { source: "console", lines: ["Call Trace:"], telling },
    { source: "bmc-log", lines: [], error: "timeout" },
  ];
  await saveFindings(store, { machine: "m1", number: 1, start: 0 }, findings, true);
  expect((await as("operator", "log", "m1", "--crashes")).out).toContain(
    "Oops: 0000 (serial console)\n\nserial console:\n  Call Trace:\n\nBMC log: not read: timeout",
  );
  expect(await as("viewer", "log", "m1", "--crashes")).toMatchObject({ exit: 4, out: "" });
});

it("console only watches by default; leaving restores the terminal and frees the BMC", async () => {
  const { as, bmc, notes, raw, screen } = await start();
  const ran = as("operator", "console", "m1");
  await raw();
  screen.press("reboot\r");
  bmc.serial.print("\x1b[2J\x1b]52;c;cm0gLXJm\x07Setup");
  await eventually(() => expect(screen.shown).toBe("\x1b[2JSetup"));
  screen.press("\x1d");
  expect(await ran).toMatchObject({ exit: 0, err: expect.stringContaining("it is read-only") });
  expect(screen).toMatchObject({ isRaw: false, shown: expect.stringContaining(resetScreen) });
  await eventually(() => expect(bmc.sessions()).toBe(0));
  expect(bmc.serial.typed()).toBe("");
  expect(notes.map(({ by, detail }) => `${by}: ${detail}`)).toEqual([
    "operator: opened to watch",
    "operator: ended after 0 typed bytes: it was closed",
  ]);
});

it("typing needs an admin and a hold, ends with the hold, and no key is logged", async () => {
  const { as, bmc, logged, notes, raw, screen, site } = await start();
  expect((await as("operator", "console", "m1", "--write")).err).toContain("Only an admin");
  expect((await as("operator", "console", "m1", "--take-over")).err).toContain("Only an admin");
  expect((await as("admin", "console", "m1", "--write")).err).toContain("lightsout hold m1");
  site.isHeld = true;
  const ran = as("admin", "console", "m1", "--write");
  await raw();
  for (const key of "hunter2\x03") screen.press(key);
  await eventually(() => expect(screen.shown).toBe("hunter2"));
  site.isHeld = false;
  screen.press("\r");
  expect(await ran).toMatchObject({ exit: 1, err: expect.stringContaining("is not held") });
  expect([bmc.serial.typed(), screen.isRaw]).toEqual(["hunter2\x03", false]);
  await eventually(() => expect(notes.at(-1)?.detail).toContain("after 8 typed bytes"));
  expect(JSON.stringify([notes, logged])).not.toMatch(/hunter2|\/keys/);
});

it("nobody types on a console that only watches, or that another person has opened", async () => {
  const { bmc, consoles, site } = await start();
  site.isHeld = true;
  for (const [write, by] of [
    [false, "sam"],
    [true, "kim"],
  ] as const) {
    const listener = { output: () => undefined, ended: () => undefined };
    const { close, id } = await consoles.openConsole({ machine: "m1", by: "sam", from: "", write, takeOver: false }, listener);
    await expect(consoles.typeOnConsole({ machine: "m1", id, by }, Buffer.from("x"))).rejects.toMatchObject({ code: "LO_CONSOLE_UNKNOWN" });
    await close();
  }
  expect(bmc.serial.typed()).toBe("");
});

it("without a terminal it prints plain lines, and says why the console has closed", async () => {
  const { as, bmc, client, opened } = await start({ atTerminal: false });
  expect((await as("admin", "console", "m1", "--write")).exit).toBe(2);
  const ran = as("operator", "console", "m1");
  await opened();
  bmc.serial.print("\x1b[31mpanic\x1b[0m\r\nlogin:");
  await watch(client(), true);
  expect(await ran).toMatchObject({ exit: 1, out: "panic\nlogin:", err: expect.stringContaining("took it over") });
});

it("frees the console when its person has left before it was open", async () => {
  const leave = new AbortController();
  const { bmc, notes, served } = await start({
    pass(datagram) {
      leave.abort();
      return [datagram];
    },
  });
  const headers = { authorization: "Bearer operator", "content-type": "application/json" };
  await fetch(`${served.url}/v1/machines/m1/console`, { method: "POST", body: "{}", headers, signal: leave.signal }).catch(() => undefined);
  await eventually(() => expect([notes.length, bmc.sessions()]).toEqual([2, 0]));
});

it("lets a machine draw, but not ask the terminal, set its title or write its clipboard, however the bytes are split", () => {
  const sent = Buffer.from("\x1b[1;37;44mé┌\x1b[6n\x1b[c\x1b]0;title\x1b\\\x1bP$qm\x1b\\\x1b[21t\x05\u009b\x1b[?1000h\x1b(0\x1b[5;1Hx\r\n");
  for (const size of [1, 2, 3, sent.length]) {
    const filter = createScreenFilter("screen");
    const parts = Array.from({ length: sent.length }, (_, index) => filter(sent.subarray(index * size, (index + 1) * size)));
    expect(parts.join("")).toBe("\x1b[1;37;44mé┌\x1b[5;1Hx\r\n");
  }
});
