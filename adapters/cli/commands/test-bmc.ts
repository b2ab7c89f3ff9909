import { type Command, Option } from "commander";
import { type CheckResult, checkTitles } from "#adapters/power/transcript.ts";
import { Failure } from "../failure.ts";
import { withHashes } from "../layout.ts";
import type { Shell } from "../shell.ts";
import type { BmcTestOptions, BmcTestResult, CheckLine } from "../test-bmc-hooks.ts";
import { paint } from "../text.ts";
import { requireNewFile, writeTranscript } from "../transcript-file.ts";
import { readPort } from "./init.ts";

type Flags = Omit<BmcTestOptions, "address" | "port" | "terminal" | "say" | "warn" | "onCheck"> & {
  readonly port?: string;
  readonly out?: string;
};

/** `test-bmc`: tests one BMC with the real driver. Needs no server and no configuration. */
export function testBmcCommand(program: Command, shell: Shell): void {
  program
    .command("test-bmc")
    .description("test a Redfish, IPMI or Intel AMT BMC by power-cycling its machine, and write an anonymous transcript; needs no setup")
    .argument("<address>", "the BMC's host name or IP address")
    .addOption(new Option("--read-only", "only read; the machine keeps running").conflicts(["yes", "confirm"]))
    .option("--user <name>", "the account on the BMC")
    .option(
      "--password-env <variable>",
      "the environment variable with its password (default: BMC_PASSWORD or AMT_PASSWORD, else a prompt)",
    )
    .addOption(new Option("--password-file <file>", "the file with its password").conflicts("passwordEnv"))
    .option("--kind <kind>", "redfish, ipmi or amt (default: the first of these that answers)")
    .option("--port <number>", "the BMC's port, if it is not the usual one")
    .option("--pin <sha256>", "the expected certificate fingerprint; if omitted, you are asked to confirm it")
    .option("--legacy", "allow TLS 1.0, for BMCs made before about 2015")
    .option("--plain", "accept Redfish and Intel AMT without TLS")
    .option("--system <id>", "which Redfish system, if there are several")
    .option("--yes", "do not ask if the machine is off")
    .option("--confirm <serial>", "do not ask, even if the machine is on; without a serial, repeat the address")
    .option("--simulator <name>", "mark the transcript as that of a simulator")
    .option("--out <file>", "the transcript to create (default: lightsout-bmc-<time>.json)")
    .action(
      shell.action(async (address: string, { out, port, ...flags }: Flags) => {
        const { clock, hooks } = shell;
        if (!hooks.testBmc) throw new Failure("failed", "This program cannot test a BMC", { hint: "Use the lightsout command" });
        const file = out ?? `lightsout-bmc-${new Date(clock.now()).toISOString().replace(/[-:]|\.\d+/g, "")}.json`;
        requireNewFile(file);
        const { transcript, ...result } = await hooks.testBmc({
          ...flags,
          address,
          ...(port !== undefined && { port: readPort(port) }),
          terminal: shell.json ? undefined : shell.terminal,
          say: (line) => shell.say(withHashes(line)),
          warn: hooks.err,
          onCheck: (line) => shell.say(checkLine(line)),
        });
        // These come first, because the file may fail.
        shell.say("", ...summary(result));
        for (const problem of result.notRestored ?? []) hooks.err(`${paint("red", "ACTION NEEDED:")} ${problem}`);
        const written = transcript
          ? writeTranscript(file, transcript)
          : [`${paint("red", "No transcript was written:")} ${result.withheld}`];
        const ok = transcript !== undefined && isPassed(result);
        shell.show({ ok, ...result, ...(transcript && { file }) }, () => written);
        return ok ? "ok" : "failed";
      }),
    );
}

const marks: Readonly<Record<CheckResult, string>> = {
  passed: paint("green", "passed   "),
  failed: paint("red", "failed   "),
  "not-tried": paint("yellow", "not tried"),
};

const checkLine = ({ check, result, seen }: CheckLine): string => `  ${marks[result]}  ${checkTitles[check]}: ${seen}`;

const isPassed = ({ checks, isInterrupted, notRestored = [], refusal }: BmcTestResult): boolean =>
  !isInterrupted && refusal === undefined && notRestored.length === 0 && checks.every(({ result }) => result !== "failed");

function summary({ checks, isInterrupted, notRestored, refusal }: BmcTestResult): string[] {
  const count = (result: CheckResult): number => checks.filter((line) => line.result === result).length;
  const counts = `${count("passed")} passed, ${count("failed")} failed, ${count("not-tried")} not tried`;
  return [
    `${isInterrupted ? "Interrupted: " : ""}${counts}. Resets, virtual media, firmware updates and BMC restarts are never tried.`,
    ...(refusal === undefined ? [] : [`${paint("red", "Refused to switch the machine:")} ${refusal}`]),
    ...(notRestored === undefined ? ["Nothing was changed."] : []),
    ...(notRestored?.length === 0 ? ["The test has left no change to the power state or the boot override."] : []),
  ];
}
