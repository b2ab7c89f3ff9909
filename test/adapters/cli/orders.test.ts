import { execFile } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "#events";
import { finishedFact, machineRow } from "#test/adapters/http/operator.ts";
import { createRig } from "./rig.ts";

/** The inventory has three machines, but the server accepts orders only for r740-01. */
async function rack(answers?: readonly string[]) {
  const rig = await createRig(answers && { answers });
  rig.operator.begin("run-1", { status: "finished", reason: "ok" });
  rig.operator.write("run-1", finishedFact());
  rig.operator.starts("run-1");
  return rig;
}
const waiting = { id: "freeze", severity: "normal", what: "frozen", since: "2026-01-01T00:00:00Z", machines: [], commands: [] };
const orders = ({ operator }: Awaited<ReturnType<typeof rack>>) =>
  operator.accepted.map(({ data }) => (data as { machine: string }).machine);

test("an order for several machines is carried out one at a time, until one fails", async () => {
  const rig = await rack();
  const { exit, out } = await rig.run("power", "cycle", "r740-01", "r740-02", "cp-01");
  expect(exit).toBe(1);
  expect(out).toBe('r740-01: run run-1\nr740-01: ok\nr740-02: There is no machine named "r740-02"\nNot started: cp-01');
  expect(orders(rig)).toEqual(["r740-01"]);
});

test("the result of the run and its questions are shown for each machine", async () => {
  const rig = await createRig();
  rig.operator.begin("run-1", { status: "running", reason: "Node Ready" });
  rig.operator.write("run-1", { is: "finished", status: "failed", reason: "it has not come back" });
  rig.operator.starts("run-1");
  const { exit, out } = await rig.run("power", "cycle", "r740-01", "r740-02");
  expect([exit, out]).toEqual([1, "r740-01: run run-1\nr740-01: failed: it has not come back\nNot started: r740-02"]);
});

test.each(["rebuild", "install", "drill", "retire", "upgrade", "gpus dismiss", "gpus release"])(
  "%s accepts several machines",
  async (command) => {
    const rig = await rack();
    if (command === "retire") rig.operator.starts();
    const { exit, out } = await rig.run(...command.split(" "), "r740-01", "r740-02");
    expect([exit, out]).toEqual([1, expect.stringContaining('r740-01: ok\nr740-02: There is no machine named "r740-02"')]);
  },
);

test.each(["power cycle", "hold --reason fans", "release", "drift", "identify", "disarm"])(
  "%s does nothing if one of several names is misspelt",
  async (command) => {
    const rig = await rack();
    const ran = await rig.run(...command.split(" "), "r740-01", "r740-2");
    expect(ran).toMatchObject({ exit: 1, err: expect.stringContaining('There is no machine named "r740-2"; nothing was done') });
    expect(rig.operator.accepted).toEqual([]);
  },
);

test.each([
  ["hold r740-01 cp-01 --reason fans", ["machine r740-01", "machine cp-01"]],
  ["hold --rack a --reason fans", ["rack a"]],
  ["release --pool gpu", ["pool gpu"]],
  ["trust --pool gpu ask", ["pool gpu"]],
  ["trust --rack a ask", ["machine r740-01"]],
  ["trust rack a ask", ["machine r740-01"]],
])("%s applies to %j", async (line, scopes) => {
  const { operator, run } = await rack();
  expect((await run(...line.split(" "))).exit).toBe(0);
  const sent = operator.accepted.map(({ data }) => data as { scope: string; name: string });
  expect(sent.map(({ scope, name }) => `${scope} ${name}`)).toEqual(scopes);
});

test.each(["upgrade", "gpus dismiss", "gpus release"])("%s takes the machines of a rack, after a confirmation", async (command) => {
  const rig = await rack(["n", "y"]);
  expect((await rig.run(...command.split(" "), "--rack", "a")).exit).toBe(1);
  expect((await rig.run(...command.split(" "), "--rack", "a")).exit).toBe(0);
  expect(orders(rig)).toEqual(["r740-01"]);
});

test("identify goes on after a machine has failed, and ends with a failure", async () => {
  const { run } = await rack();
  expect(await run("identify", "r740-02", "r740-01", "--off")).toMatchObject({
    exit: 1,
    out: 'r740-02: There is no machine named "r740-02"\nThe light of r740-01 is off',
  });
  const { exit, out } = await run("identify", "--rack", "a", "--json");
  expect([exit, JSON.parse(out)]).toEqual([0, { results: [{ machine: "r740-01", seconds: 30 }] }]);
});

test("disarm takes the machines of a rack, after a confirmation", async () => {
  const { run } = await rack(["n"]);
  expect(await run("disarm", "--rack", "a")).toMatchObject({ exit: 1, out: "" });
  expect(await run("disarm", "--rack", "a", "--yes")).toMatchObject({ exit: 0, out: "Network boot has never been enabled for r740-01" });
});

test("runs lists those of several machines, a pool or a rack, the newest first", async () => {
  const { operator, run } = await createRig();
  for (const [index, key] of ["r740-01", "cp-01", "r740-02", "r740-01"].entries()) operator.begin(`run-${index}`, { key });
  const listed = async (line: string) => (await run("runs", ...line.split(" "))).out.match(/run-\d|There are more/g);
  expect(await listed("cp-01 --machine r740-01")).toEqual(["run-3", "run-1", "run-0"]);
  expect(await listed("--pool gpu --limit 2")).toEqual(["run-3", "run-2", "There are more"]);
  expect(await listed("--rack b")).toEqual(["run-2"]);
  expect((await run("runs", "--rack", "z")).err).toContain("No machine is in rack z");
  expect((await run("runs", "cp-01", "r750")).err).toContain('There is no machine named "r750"');
  const hall = Array.from({ length: 100 }, (_, index) => ({ name: `r740-0${index}`, pool: "gpu" }));
  Object.assign(operator, { inventory: () => hall });
  expect(await listed("--pool gpu")).toEqual(["run-3", "run-2", "run-0"]);
});

test("recover takes only the lost machines of a pool or a rack", async () => {
  const { run } = await rack();
  expect((await run("recover", "--pool", "gpu")).out).toContain("Accepted: recover r740-01 (");
  expect(await run("recover", "--rack", "b")).toMatchObject({ exit: 1, err: expect.stringContaining("No machine there is down") });
});

test.each([
  ["gpus", "No machine has `gpus`", (more: boolean) => ({ gpus: [], more })],
  ["attention", "Nothing needs attention", (more: boolean) => (more ? [waiting] : [])],
])("%s --watch prints the list again only when it has changed", async (command, empty, answer) => {
  const { operator, run } = await rack();
  const changed = [false, false, true, true];
  Object.assign(operator, {
    [command]: async () => (changed.length > 0 ? answer(changed.shift() === true) : Promise.reject(new Error("the end"))),
  });
  const lists = (await run(command, "--watch")).out.split("\n\n");
  expect(lists).toEqual([expect.stringContaining(empty), expect.any(String)]);
});

test("runs --watch prints the list again when a run begins", async () => {
  const pauses = [() => undefined, () => rig.operator.begin("run-2", { status: "running", reason: "drain" }), () => undefined];
  const sleep = async () => (pauses.length > 0 ? void pauses.shift()?.() : Promise.reject(new Error("the test is over")));
  const rig = await createRig({ hooks: { clock: { ...systemClock, sleep } } });
  expect((await rig.run("runs", "--watch")).out.split("\n\n")).toEqual(["No runs", expect.stringContaining("run-2")]);
});

test("each plan of a pool or a rack names its machine", async () => {
  expect((await (await rack()).run("power", "cycle", "--rack", "a", "--plan")).out).toMatch(
    /^r740-01: It would stop: .*\nr740-01: power-cycle would:/,
  );
});

test("machines --watch shows each change once, and keeps trying while the server is down", async () => {
  const changed = { machines: [{ ...machineRow, incident: "no lease" }], more: false, now: "2026-01-01T00:02:00.000Z" };
  const nothing = () => undefined;
  const pauses: (() => unknown)[] = [
    nothing,
    () => Object.assign(rig.operator, { machines: async () => changed }),
    nothing,
    () => rig.served.close(),
    nothing,
  ];
  const sleep = async () => {
    const next = pauses.shift();
    if (!next) throw new Error("the test is over");
    await next();
  };
  const rig = await createRig({ hooks: { clock: { ...systemClock, sleep } } });
  const { out, err } = await rig.run("machines", "--watch");
  expect(out.match(/r740-01: down: no lease/g)).toHaveLength(1);
  expect(err.match(/trying again/g)).toHaveLength(1);
  expect(err).toContain("the test is over");
});

test("machines --watch says when its readings become old, and when a machine leaves the list", async () => {
  const later = { machines: [], more: false, now: "2026-01-01T00:10:00.000Z", readAt: "2026-01-01T00:00:00.000Z" };
  const pauses = [() => Object.assign(rig.operator, { machines: async () => later }), () => undefined];
  const sleep = async () => (pauses.length > 0 ? void pauses.shift()?.() : Promise.reject(new Error("the test is over")));
  const rig = await createRig({ hooks: { clock: { ...systemClock, sleep } } });
  expect((await rig.run("machines", "--watch")).err).toMatch(
    /^The BMCs were last polled 10.* ago\nNo longer in this list: r740-01\nlightsout/,
  );
});

test("machines --live asks a large fleet in pages, and not again and again", async () => {
  const { operator, run } = await rack();
  const page = (name: string, more: boolean) => ({ machines: [{ ...machineRow, name }], more, now: "2026-01-01T00:02:00.000Z" });
  operator.machines = async ({ after, limit } = {}) => (after === "a1" ? page("a2", false) : page("a1", limit !== undefined));
  expect(JSON.parse((await run("machines", "--live", "--json")).out)).toMatchObject({ more: false, machines: [{}, { name: "a2" }] });
  expect(await run("machines", "--live", "--watch")).toMatchObject({ exit: 2, err: expect.stringContaining("Specify machine names") });
});

test.each([
  ["hold --rack a --rack b --reason fans", 2, "--rack is given twice"],
  ["gpus release --pool gpu --pool control --yes", 2, "--pool is given twice"],
  ["gpus --faults --rack z", 1, "No machine is in rack z"],
  ["machines --pool gpuu", 1, "No machine is in pool gpuu"],
])("%s does not look like a success", async (command, exit, message) => {
  expect(await (await rack()).run(...command.split(" "))).toMatchObject({ exit, out: "", err: expect.stringContaining(message) });
});

test("machines whose BMCs fail in the same way share one line", async () => {
  const { operator, run } = await rack();
  const machines = ["a1", "a2"].map((name) => ({ ...machineRow, name, bmc: `redfish ${name}.bmc`, incident: `${name}.bmc is silent` }));
  Object.assign(operator, { machines: async () => ({ machines, more: false, now: "2026-01-01T00:02:00.000Z" }) });
  expect((await run("machines")).out).toContain("a1, a2: down: <its BMC> is silent");
});

test("a whole pool or rack is switched only after a confirmation", async () => {
  const alone = await rack();
  expect(await alone.run("power", "off", "--pool", "gpu")).toMatchObject({
    exit: 2,
    err: expect.stringContaining("2 machines (r740-01, r740-02)"),
  });
  expect(orders(alone)).toEqual([]);
  const [no, yes] = [await rack(["n"]), await rack(["y"])];
  expect((await no.run("power", "off", "--rack", "a")).exit).toBe(1);
  expect((await no.run("power", "off", "--pool", "gpu")).exit).toBe(1);
  expect(orders(no)).toEqual([]);
  expect((await yes.run("power", "off", "--pool", "gpu")).out).toContain("r740-01: ok");
  expect(yes.asked).toEqual(["power off: 2 machines (r740-01, r740-02). Continue? [y/N] "]);
});

test.each([
  [["power", "on"], "No machine was specified"],
  [["power", "on", "r740-01", "--pool", "gpu"], "r740-01 and pool gpu cannot be used together"],
  [["power", "on", "r740-01", "--at-once", "0"], "whole number of at least 1"],
])("%j is wrong usage", async (argv, why) => {
  expect(await (await rack()).run(...argv)).toMatchObject({ exit: 2, err: expect.stringContaining(why) });
});

test.each([
  [["po"], ["power"]],
  [["power", "c"], ["cycle"]],
  [
    ["power", "cycle", "r7"],
    ["r740-01", "r740-02"],
  ],
  [["power", "cycle", "r740-01", "--po"], ["--pool"]],
  [
    ["power", "cycle", "--pool", ""],
    ["gpu", "control"],
  ],
  [["--url", "http://127.0.0.1:1", "why", "cp"], ["cp-01"]],
  [["--url", "http", ":", "//127.0.0.1", ":", "1", "why", "cp"], ["cp-01"]],
  [["machines", "--pool", "=", "c"], ["control"]],
  [["machines", "--pool=c"], ["--pool=control"]],
  [["trust", "cp-01", "as"], ["ask"]],
  [["hold", "pool", "c"], ["control"]],
  [["hold", "c"], ["cp-01"]],
  [["gpus", "cp"], ["cp-01"]],
  [["gpus", "di"], ["dismiss"]],
  [["gpus", "--fa"], ["--faults"]],
  [["gpus", "--pool", "c"], ["control"]],
  [["--site", "unknown", "why", "cp"], []],
  [["runs", "--status", "par"], ["parked"]],
])("%j is completed", async (words, expected) => {
  expect(JSON.parse((await (await rack()).run("--json", "complete", "--", ...words)).out)).toEqual({ words: expected });
});

test("bash completes the names of machines", async () => {
  const rig = await rack();
  const folder = mkdtempSync(join(tmpdir(), "lightsout-completion-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const main = new URL("../../../config/main.ts", import.meta.url).pathname;
  writeFileSync(join(folder, "lightsout"), `#!/bin/sh\nexec "${process.execPath}" "${main}" "$@"\n`);
  chmodSync(join(folder, "lightsout"), 0o755);
  const { out } = await rig.run("completion", "bash");
  const line = `${out}\nCOMP_WORDS=(lightsout why r7); COMP_CWORD=2; _lightsout; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const env = { ...process.env, PATH: `${folder}:${process.env.PATH}`, LIGHTSOUT_URL: rig.served.url };
  expect((await promisify(execFile)("bash", ["-c", line], { env })).stdout).toBe("r740-01\nr740-02\n");
});

test.each(["drill r740-01", "upgrade r740-01", "upgrade --all", "kubernetes-upgrade --to v1.36.3"])(
  "%s passes --now on",
  async (command) => {
    const rig = await rack();
    await rig.run(...command.split(" "), "--now");
    expect(rig.operator.accepted).toMatchObject([{ data: { now: true } }]);
  },
);

test("a printed command quotes an odd rack, and stays in one piece on a narrow terminal", async () => {
  const rig = await createRig({ hooks: { columns: 40 } });
  const { out } = await rig.run("hold", "--rack=-Anna's long  row $(touch x)", "--reason", "work");
  expect(out).toContain(String.raw`(lightsout release rack -- '-Anna'\''s long  row $(touch x)')`);
  await rig.run("release", "rack", "--", "-1");
  expect(rig.operator.accepted.at(-1)).toMatchObject({ type: "hold-released", data: { scope: "rack", name: "-1" } });
});

test("a saved script of completion, which names no shell, gets quoted words", async () => {
  const rig = await rack();
  rig.operator.inventory = () => [{ name: "m-1", pool: "gpu", rack: "R$(touch x)" }];
  expect((await rig.run("complete", "--", "hold", "--rack", "R")).out).toBe("'R$(touch x)'");
});
