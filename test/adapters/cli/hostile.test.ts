import { Writable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { type CliHooks, createCli, createPrinter, type InitMachine } from "#adapters/cli/mod.ts";
import { createApp, serveHttp } from "#adapters/http/mod.ts";
import { createFakeTime } from "#events/testing/mod.ts";
import { createFakeOperator, finishedFact, parkedFact } from "#test/adapters/http/operator.ts";
import { evil, foreign } from "./evil.ts";

/** Fields that programs read, and that are not shown to people directly. */
const read = new Set(["digest", "ended", "function", "id", "is", "level", "nonce", "result", "run", "runs", "says", "state", "status"]);

/** Appends hostile text to every text in the value that is shown to people. */
function poisoned<Value>(value: Value, key = ""): Value {
  if (Array.isArray(value)) return value.map((one) => poisoned(one, key)) as Value;
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, poisoned(one, name)])) as Value;
  return typeof value === "string" && !read.has(key) && !/^\d{4}-\d\d-\d\dT/.test(value) ? (`${value}${evil}` as Value) : value;
}

const machine: InitMachine = {
  name: "gpu-01",
  kind: "redfish",
  address: "10.0.0.1",
  macs: [],
  notes: ["a note"],
  model: "R740",
  serial: "S",
};
const hooks: Omit<CliHooks, "out" | "err" | "env"> = {
  serve: async () => undefined,
  demo: async () => 0,
  schema: async () => poisoned({ title: "t" }),
  doctor: async () => poisoned([{ subject: "gpu-01", name: "BMC", result: "failure", seen: "seen", todo: "todo" }]),
  async init({ say }) {
    say(evil);
    const left = [{ address: "10.0.0.2", kind: "amt", todo: "todo" }];
    return poisoned({ file: "lightsout.yaml", machines: [machine], left, observes: true, variables: ["BMC_PASSWORD"] });
  },
  terminal: undefined,
  clock: createFakeTime().clock(),
};

/** A terminal with colours, connected to a Lightsout whose texts are all hostile. */
async function createTerminal() {
  vi.stubEnv("FORCE_COLOR", "1");
  onTestFinished(() => void vi.unstubAllEnvs());
  const operator = createFakeOperator();
  const app = createApp(operator, { tokens: [] });
  const fetch = async (request: Request) => {
    const reply = await app.fetch(request);
    if (!reply.headers.get("content-type")?.includes("json")) return reply;
    return new Response(JSON.stringify(poisoned(await reply.json())), { status: reply.status, headers: reply.headers });
  };
  const served = await serveHttp({ fetch, guarded: false, endStreams: () => app.endStreams() }, { listen: "127.0.0.1:0" });
  onTestFinished(() => served.close());
  const said: string[] = [];
  const screen = new Writable({ write: (chunk, _encoding, done) => done(void said.push(String(chunk))) });
  const cli = createCli({ ...hooks, out: createPrinter(screen), err: createPrinter(screen), env: { LIGHTSOUT_URL: served.url } });
  const run = async (argv: readonly string[]) => {
    await cli.run(argv);
    return said.splice(0).join("");
  };
  return { cli, operator, run };
}

/** Values for the arguments in a command's usage. Optional arguments are left out. */
const given: Readonly<Record<string, string>> = {
  "<action>": "cycle",
  "<file>": "/tmp",
  "<machine>": "r740-01",
  "<machine|pool>": "r740-01",
  "<machine|pool|rack>": "r740-01",
  "<run>": "run-1",
  "<seq>": "7",
  "<type>": "power-cycle",
  "<what>": "off",
  "<word>": "happened",
};
const more: Readonly<Record<string, readonly string[]>> = {
  approve: ["--refuse"],
  emit: ["machine=r740-01", "--plan"],
  init: ["10.0.0.1"],
  machines: ["--wide"],
};

test("no command lets texts from machines, clusters or people control the terminal, colour a line or start a new one", async () => {
  const { cli, operator, run } = await createTerminal();
  operator.begin("run-1", { status: "parked" });
  operator.write("run-1", { is: "done", step: "look", result: "Off" }, parkedFact());
  operator.begin("run-2", { status: "finished" });
  operator.write("run-2", { is: "waiting", step: "wait", reason: evil }, finishedFact());
  operator.ask({ run: "run-1", ask: evil });
  operator.set({
    arm: { machine: "r740-01", run: "run-1", state: "armed", boots: "kernel", expires: "2026-01-01T00:00:00Z", evidence: [], refused: [] },
    differences: ["one"],
    problems: [{ code: "c", level: "error", path: "p", message: "m", fix: "f" }],
    frozen: { reason: "disks", by: "me", since: "2026-01-01T00:00:00Z" },
  });
  const quoting: string[] = [];
  const calls = (await cli.commands()).map(({ usage }) => usage.split(" ").filter((part) => !part.startsWith("[") && !part.endsWith("]")));
  for (const parts of [...calls, ["show", "run-2", "--follow"], ["machines", "--json"], ["why", "nobody"]]) {
    const said = await run([...parts.map((part) => given[part] ?? part), ...(more[parts[0] ?? ""] ?? [])]);
    expect(foreign(said), parts.join(" ")).toEqual([]);
    expect(said, parts.join(" ")).not.toContain("\u001b[32m✔ all is well");
    if (said.includes("hidden")) quoting.push(parts.join(" "));
  }
  // Others say that something was accepted, and no more.
  const told = ["init", "doctor", "machines", "config diff <machine>", "config show <machine>", "arms", "dnsmasq", "runs", "show <run>"];
  const asked = [
    "questions",
    "approve <run>",
    "unfreeze",
    "why <machine>",
    "dead list",
    "show run-2 --follow",
    "machines --json",
    "why nobody",
  ];
  expect(quoting).toEqual(expect.arrayContaining([...told, ...asked]));
});
