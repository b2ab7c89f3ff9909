import { createHash } from "node:crypto";
import { basename } from "node:path";
import { createSecrets, createSlots, cut, DeviceError, type Effect, harmless, type Permit } from "#events";
import { Secret } from "../../../values.ts";
import type { PowerStatus } from "../../port.ts";
import type { OutletDriver, Relay, RelayOptions } from "../driver.ts";
import { isNegative, keys, misfits, normalName, type Parameter, parametersOf, revealed, type Settings, selectorsOf } from "./keys.ts";
import { compareWithMetadata, flagsOffByDefault } from "./metadata.ts";
import { type Ended, runProgram } from "./run.ts";
import { whyNotStarted } from "./start-failure.ts";

/** An action has 20 seconds in all, and its permit stops the program then. */
const defaultTimeoutMs = 20_000;
/** Each reading may start Python. The limit is for the whole process, so that it also holds during a reload. */
const readings = createSlots(8);

const statusRule =
  'A script gets action=status on its standard input. It must print "Status: ON" and exit with 0, or "Status: OFF" and exit with 2';
const timeoutRule = "A script needs a shorter timeout of its own, so that it can print why the device does not respond";

const pauseRule = "A wrong password looks like any other failure, so Lightsout pauses its readings if they keep failing";

/** Flags that give up a protection. They are off by default in every agent, so that need not be read from its metadata. */
const riskyFlags: readonly string[] = ["ssl_insecure", "use_sudo"];

/** A fence agent, or a script that speaks the same protocol. */
export const command: OutletDriver<typeof keys> = {
  name: "A command outlet",
  keys,
  misfits,
  hidesRejections: true,
  which(settings) {
    const { address, options = {}, plug, program } = settings;
    const outlet = plug === undefined ? [] : [`outlet ${plug.replace(/^0+(?=\d+$)/, "")}`];
    const named = [...selectorsOf(settings), ...outlet].join(" ");
    if (address !== undefined) return named;
    if (plug !== undefined) return `${basename(program)} ${named}`;
    // Without an address and a plug, only the options tell outlets apart. JSON has no secrets.
    const all = JSON.stringify([program, Object.entries(options).toSorted()]);
    return `${basename(program)} ${createHash("sha256").update(all).digest("hex").slice(0, 8)}`;
  },
  isUnmetered: () => true,
  open,
};

function open(settings: Settings, { target, timeoutMs = defaultTimeoutMs }: RelayOptions): Relay {
  const { program } = settings;
  const parameters = parametersOf(settings);
  const hasSecret = parameters.some(({ value }) => value instanceof Secret);
  let lines: readonly string[] | undefined;

  /** Outlets whose last reading failed have their own slots, so that dead devices do not delay the others. */
  let pool: "failing" | undefined;

  /** `action` is the first line, because an agent that does not get it reboots. */
  const run = async (operation: string, action: string, more: readonly string[], signal: AbortSignal | undefined): Promise<Ended> => {
    const about = { target, operation, effect: "none" } as const;
    if (signal?.aborted) throw new DeviceError("LO_BMC_TIMEOUT", about, `${program} was not started in time`);
    const timeout = AbortSignal.timeout(timeoutMs);
    const input = `${[`action=${action}`, ...more].join("\n")}\n`;
    return await runProgram(program, input, signal ? AbortSignal.any([signal, timeout]) : timeout).catch(async (error: unknown) => {
      const { fix, message } = await whyNotStarted(program, error);
      throw new DeviceError("LO_BMC_UNREACHABLE", about, `${program} cannot be started: ${message}`, { hint: fix });
    });
  };

  const failure = (operation: string, effect: Effect, ended: Ended, hint: string): DeviceError => {
    const { status } = ended;
    const how = status === "timeout" ? "timed out" : typeof status === "number" ? `exited with ${status}` : `was killed by ${status}`;
    const output = summaryOf(`${ended.output}\n${ended.errors}`, parameters);
    const message = output === "" ? `${program} ${how}, and printed nothing` : `${program} ${how}: ${output}`;
    // Agents report a wrong password like a device that is down, so no failure counts as a rejected login. See `hidesRejections`.
    return new DeviceError(status === "timeout" ? "LO_BMC_TIMEOUT" : "LO_BMC_REFUSED", { target, operation, effect }, message, { hint });
  };

  const readFlags = async (signal: AbortSignal | undefined): Promise<string[]> => {
    const ended = await run("read metadata", "metadata", [], signal);
    // A program that was killed has not said whether it has flags.
    if (typeof ended.status === "number") return await flagsOffByDefault(ended.output);
    pool = "failing";
    throw failure("read metadata", "none", ended, "Check that the agent answers action=metadata");
  };

  /**
   * Many agents test only whether a flag is present, so one that is turned off is left out. A flag that is on by default, a value such as
   * `cipher=0`, and the options of a script are passed as they are.
   */
  const inputLines = async (signal: AbortSignal | undefined): Promise<readonly string[]> => {
    if (lines) return lines;
    // A script is not asked, because a careless one takes an unknown action for `off`.
    const isAgent = basename(program).startsWith("fence_");
    const isUnclear = parameters.some((one) => isNegative(one) && !riskyFlags.includes(normalName(one.name)));
    const flags = [...riskyFlags, ...(isAgent && isUnclear ? await readFlags(signal) : [])];
    const passed = parameters.filter((one) => !(isNegative(one) && flags.includes(normalName(one.name))));
    lines = ["retry_on=0", ...passed.map(({ name, value }) => `${name}=${revealed(value)}`)];
    return lines;
  };

  return {
    async state(signal) {
      const ended = await readings.with("std", async () => run("read state", "status", await inputLines(signal), signal), pool);
      const status = statusIn(ended);
      pool = status ? undefined : "failing";
      if (status) return status;
      const rule = ended.status === "timeout" ? timeoutRule : statusRule;
      const rules = hasSecret && ended.status !== "timeout" ? `${pauseRule}. ${rule}` : rule;
      throw failure("read state", "none", ended, `Check the device and the keys under mains. ${rules}`);
    },
    async set(on: boolean, permit: Permit) {
      const action = on ? "on" : "off";
      const input = await inputLines(permit.signal);
      // The program is started only after the gate. If it waited for its input and Lightsout died, it would get no action.
      await permit.gate();
      const ended = await run(`switch ${action}`, action, input, permit.signal);
      if (ended.status === 0) return summaryOf(ended.output, parameters) || "exit code 0";
      throw failure(`switch ${action}`, "unknown", ended, "Check the device; it may have switched anyway");
    },
    watts: async () => undefined,
    deviceId: async () => undefined,
    about: async () => ({ timers: [] }),
    async mistakes(signal) {
      // A program that cannot be started is reported by the reading of the state.
      const ended = await readings.with("std", () => run("read metadata", "metadata", [], signal)).catch(() => undefined);
      return ended?.status === 0 ? await compareWithMetadata(ended.output, parameters) : [];
    },
  };
}

/** The exit code and the output must agree, because Python and sh also exit with 2 if a script is missing or malformed. */
function statusIn({ status, output }: Ended): PowerStatus | undefined {
  const said = new Set(output.split("\n").flatMap((line) => (line.startsWith("Status:") ? line.trim() : [])));
  if (said.size !== 1) return undefined;
  if (status === 0 && said.has("Status: ON")) return { state: "on", raw: "Status: ON" };
  return status === 2 && said.has("Status: OFF") ? { state: "off", raw: "Status: OFF" } : undefined;
}

/** The last lines of an output, without secrets. An agent repeats each line of its input that it does not know. */
function summaryOf(output: string, parameters: readonly Parameter[]): string {
  const secrets = parameters.flatMap(({ name, value }) => (value instanceof Secret ? [[name, value.reveal()] as const] : []));
  let masked = createSecrets(Object.fromEntries(secrets)).mask(output);
  // That skips short secrets, which communities often are.
  for (const [, value] of secrets.toSorted(([, one], [, other]) => other.length - one.length))
    masked = masked.replaceAll(value, "‹secret›");
  // Agents log each error twice, once with the time.
  const lines = masked.split("\n").map((line) => line.replace(/^[\d-]+ [\d:,]+ \w+: |^[A-Z]+:root:/, "").trim());
  return harmless(
    [...new Set(lines.filter(Boolean))]
      .slice(-3)
      .map((line) => cut(line, 160))
      .join("; "),
  );
}
