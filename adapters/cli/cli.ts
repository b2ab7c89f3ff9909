import { readFileSync } from "node:fs";
import { Command, CommanderError } from "commander";
import { LightsoutError, messageOf, systemClock } from "#plain";
import { createClient } from "./client.ts";
import { exitCodes, Failure } from "./failure.ts";
import { checkCommandLine, refuseEmptyValues, unusedOptionWarnings } from "./global-options.ts";
import { loadCommands } from "./groups.ts";
import { type CommandHelp, helpOf, setProgramHelp, usageFailure } from "./help.ts";
import { type Line, layOut, pageOf, wrapped } from "./layout.ts";
import { targetOf } from "./logins.ts";
import { serviceWait } from "./service-wait.ts";
import type { CliHooks, Shell } from "./shell.ts";
import { processTerminal } from "./terminal.ts";
import { jsonLines, localTimes, paint } from "./text.ts";

/** The command line. */
interface Cli {
  /** Runs one command and returns its exit code; never throws. `argv` starts after the program's name: `process.argv.slice(2)`. */
  run(argv: readonly string[]): Promise<number>;
  /** Every command that can be run, in the order of the help. */
  commands(): Promise<readonly CommandHelp[]>;
}

/** Creates the command line for the HTTP API. `serve`, `demo`, `init` and `doctor` call the hooks instead. */
export function createCli(hooks: CliHooks): Cli {
  return {
    async commands() {
      return (await assemble(hooks, () => undefined)).commands.flatMap((command) => helpOf(command));
    },
    async run(argv) {
      const json = argv.slice(0, argv.indexOf("--") === -1 ? undefined : argv.indexOf("--")).includes("--json");
      try {
        return await runOnce(hooks, argv);
      } catch (error) {
        return fail(hooks, error, json);
      }
    },
  };
}

async function runOnce(hooks: CliHooks, argv: readonly string[]): Promise<number> {
  const left = { code: 0 };
  const leave = (code: number) => {
    left.code = code;
  };
  const program = await assemble(hooks, leave, argv[0]);
  checkCommandLine(program, argv);
  if (argv.includes("help") && (await runProblemHelp(hooks, argv))) return 0;
  setProgramHelp(program, { all: argv.includes("--all") });
  await program.parseAsync([...argv], { from: "user" });
  return left.code;
}

/** Handles `help problem`, because Commander's help knows only commands. Returns false for any other command line. */
async function runProblemHelp(hooks: CliHooks, argv: readonly string[]): Promise<boolean> {
  const program = createProgram(hooks);
  explainUsageErrors(program);
  const [command, topic, kind] = program.parseOptions([...argv]).operands;
  if (command !== "help" || topic !== "problem") return false;
  const { showProblemHelp } = await import("./problem-help.ts");
  const shell = createShell(hooks, program, () => undefined);
  showProblemHelp(shell, kind);
  return true;
}

async function assemble(hooks: CliHooks, leave: (code: number) => void, only?: string): Promise<Command> {
  const program = createProgram(hooks);
  const shell = createShell(hooks, program, leave);
  for (const { add, heading } of await loadCommands(only)) {
    program.commandsGroup(`${heading}:`);
    add(program, shell);
  }
  program.helpCommand("help [command]", "show the help of a command; --all lists every command; help problem <kind> explains a problem");
  explainUsageErrors(program);
  refuseSecondGroup(program);
  program.hook("preAction", (_, command) => refuseEmptyValues(command));
  return program;
}

function createProgram(hooks: CliHooks): Command {
  const helpWidth = Number.isFinite(columnsOf(hooks)) ? columnsOf(hooks) : 80;
  const print = (to: (line: string) => void) => (text: string) => {
    for (const line of text.replace(/\n$/, "").split("\n")) for (const part of wrapped(line, helpWidth)) to(part);
  };
  return new Command("lightsout")
    .description("Event-driven, lights-out automation for bare-metal Talos clusters")
    .version(readVersion(), "--version", "print the version")
    .option("--url <url>", "the server's URL (default: LIGHTSOUT_URL, then your login, then http://127.0.0.1:7480)")
    .option("--site <name>", "the login to use; `lightsout sites` lists them")
    .option("--token <token>", "your token; other local users can see it, so prefer `lightsout login` or LIGHTSOUT_TOKEN")
    .option("--json", "print one JSON document")
    .configureHelp({ showGlobalOptions: true, helpWidth, minWidthToWrap: 20, subcommandTerm: (command) => command.name() })
    .configureOutput({ writeOut: print(hooks.out), writeErr: print(hooks.err), outputError: () => undefined })
    .showSuggestionAfterError();
}

function explainUsageErrors(command: Command): void {
  command.exitOverride((error) => {
    throw error.exitCode === 0 ? error : usageFailure(command, error);
  });
  for (const part of command.commands) explainUsageErrors(part);
}

/** Commander keeps only the last value of an option. Without this, `hold --rack a --rack b` would hold one rack and report success. */
function refuseSecondGroup(command: Command): void {
  for (const group of ["pool", "rack"]) {
    let isGiven = false;
    command.on(`option:${group}`, () => {
      if (isGiven) throw new Failure("usage", `--${group} is given twice`, { hint: `Run the command once for each ${group}` });
      isGiven = true;
    });
  }
  for (const part of command.commands) refuseSecondGroup(part);
}

const columnsOf = ({ columns, env }: CliHooks): number =>
  columns ?? (process.stdout.columns || Number(env.COLUMNS) || Number.POSITIVE_INFINITY);

function createShell(hooks: CliHooks, program: Command, leave: (code: number) => void): Shell {
  const globals = () => program.opts<Shell["globals"] & { json?: boolean }>();
  let usesServer = false;
  program.hook("postAction", () => {
    if (!usesServer) for (const warning of unusedOptionWarnings(program)) hooks.err(warning);
  });
  const print = (lines: readonly Line[]) => {
    if (!shell.json) for (const line of layOut(lines, pageOf(columnsOf(hooks), shell.clock.now()))) hooks.out(line);
  };
  const shell: Shell = {
    hooks,
    clock: hooks.clock ?? systemClock,
    terminal: "terminal" in hooks ? hooks.terminal : processTerminal(),
    get json() {
      return globals().json === true;
    },
    get client() {
      const target = targetOf(hooks.env, shell.globals);
      return createClient({ ...target, waitForStart: serviceWait(shell, target.url), ...(hooks.fetch && { fetch: hooks.fetch }) });
    },
    get globals() {
      usesServer = true;
      return globals();
    },
    say: (...lines) => print(lines),
    show(document, lines) {
      if (shell.json) for (const line of jsonLines(document)) hooks.out(line);
      else print(lines());
    },
    action:
      (work) =>
      async (...given) => {
        const exit = await work(...given);
        leave(typeof exit === "number" ? exit : exitCodes[exit ?? "ok"].code);
      },
  };
  return shell;
}

/** Prints what failed and what to do next, with `--json` as the only document. Never prints a stack trace. */
function fail(hooks: CliHooks, error: unknown, json: boolean): number {
  if (error instanceof CommanderError && error.exitCode === 0) return 0;
  const known = describe(error);
  if (json) for (const line of jsonLines({ error: known })) hooks.out(line);
  else {
    // A configuration error has one line per problem. Values quoted in it contain no line breaks.
    const [first = "", ...more] = ["LO_CONFIG", "LO_RELOAD"].includes(known.code) ? known.message.split("\n") : [known.message];
    const lines = [
      `${paint("red", "lightsout:")} ${localTimes(first, undefined)}`,
      ...more,
      ...(known.hint === undefined ? [] : [`  ${known.hint}`]),
    ];
    for (const line of lines.flatMap((one) => wrapped(one, columnsOf(hooks)))) hooks.err(line);
  }
  return known.exit;
}

function describe(error: unknown): { code: string; message: string; hint?: string | undefined; exit: number } {
  if (error instanceof LightsoutError) {
    const exit = exitCodes[error instanceof Failure ? error.exit : "failed"].code;
    return { code: error.code, message: error.message, hint: error.hint, exit };
  }
  const message = messageOf(error);
  const hint = "This is a bug in Lightsout; please report it with the command that you ran and the file from: lightsout support";
  return { code: "LO_CLI_DEFECT", message: `unexpected: ${message}`, hint, exit: exitCodes.failed.code };
}

function readVersion(): string {
  const file = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  return (JSON.parse(file) as { version: string }).version;
}
