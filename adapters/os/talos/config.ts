import { Code } from "@connectrpc/connect";
import { parse } from "yaml";
import { type Clock, type Permit, UnsupportedError } from "#events";
import { fileKinds } from "../../files/kinds.ts";
import type { ApplyMode, ApplyOptions, ConfigAnswer, DryRun } from "../port.ts";
import { type Admitted, type Client, onlyMessage } from "./client.ts";
import { asksForReboot, isAnswer, objectionIn, reasonIn, withoutValues } from "./config-refusal.ts";
import { answerOf, talosError } from "./failures.ts";
import { type ApplyConfigurationResponse, MachineService, ApplyConfigurationRequest_Mode as Mode } from "./gen/machine_pb.ts";
import { getText } from "./resources.ts";
import { readVersion, since } from "./versions.ts";

const modes: Readonly<Record<ApplyMode, Mode>> = {
  auto: Mode.AUTO,
  "no-reboot": Mode.NO_REBOOT,
  staged: Mode.STAGED,
  try: Mode.TRY,
  reboot: Mode.REBOOT,
};

const names = Object.entries(modes) as [ApplyMode, Mode][];

async function toAnswer(config: string, response: Promise<ApplyConfigurationResponse>): Promise<ConfigAnswer> {
  try {
    const { mode, modeDetails, warnings } = onlyMessage(await response);
    return { mode: names.find(([, value]) => value === mode)?.[0] ?? "auto", details: modeDetails, warnings };
  } catch (error) {
    throw withoutValues(error, config);
  }
}

/** A response may contain a configuration twice: a resource has it in two encodings, and a diff has the old and the new one. */
const readMaxBytes = 3 * fileKinds.machineConfig.limit;

const bytes = (config: string) => new TextEncoder().encode(config);

const configs = { namespace: "config", type: "MachineConfigs.config.talos.dev" };

/** Reads the active configuration with all its documents. The spec of this resource is the text of the configuration. */
export async function readConfiguration({ ask, machine }: Client, signal: AbortSignal | undefined): Promise<string> {
  const operation = "machine configuration";
  const spec = await getText(ask, { ...configs, id: "v1alpha1" }, { operation, readMaxBytes, signal });
  const found = spec && unwrapped(spec);
  if (found?.trim()) return found;
  const why = found === undefined ? "the machine has none" : "the machine returned an empty one";
  throw talosError({ machine, operation, sent: false }, "LO_TALOS_PROTOCOL", why, "Check the machine's console");
}

/** Reads the configuration that was last written to the disk in this boot. */
export async function readStoredConfiguration({ ask }: Client, signal: AbortSignal | undefined): Promise<string | undefined> {
  const spec = await getText(ask, { ...configs, id: "persistent" }, { operation: "stored machine configuration", readMaxBytes, signal });
  return spec ? unwrapped(spec) : undefined;
}

/**
 * Before Talos 1.12 the spec is the configuration itself. From 1.12 on it is a YAML string that contains it: usually `|` and indented lines,
 * but quoted if a line ends with a space, for example (go.yaml.in/yaml/v4, as Talos uses it).
 */
function unwrapped(spec: string): string {
  const held: unknown = /^[|>"']/.test(spec) ? parse(spec) : spec;
  return typeof held === "string" ? held : spec;
}

/** Asks the machine what the configuration would change. */
export async function diffConfiguration(
  client: Client,
  config: string,
  mode: ApplyMode,
  signal: AbortSignal | undefined,
): Promise<ConfigAnswer> {
  return await client.ask(MachineService, { operation: "apply-config --dry-run", readMaxBytes, signal }, (calls, options) =>
    toAnswer(config, calls.applyConfiguration({ data: bytes(config), mode: modes[mode], dryRun: true }, options)),
  );
}

/** From 1.13 on a machine checks one configuration at a time, and rejects others meanwhile. These are the pauses between tries. */
const whileBusyMs = [100, 200, 400, 800, 1600];

/** Returns why the machine's Talos would refuse to install a configuration. */
export async function judgeConfiguration(client: Client, config: string, clock: Clock, signal?: AbortSignal): Promise<string | undefined> {
  const message = await refusalOf(client, config, clock, signal);
  return message === undefined ? undefined : objectionIn(message, config);
}

/** Asks whether the machine would take a configuration as its own. */
export async function dryRun(client: Client, config: string, clock: Clock, signal?: AbortSignal): Promise<DryRun> {
  const message = await refusalOf(client, config, clock, signal);
  if (message === undefined || asksForReboot(message)) return { needsReboot: message !== undefined };
  return { needsReboot: false, refusal: reasonIn(message, config).slice(0, 500) };
}

/** The message with which Talos refuses a dry run. It may quote secrets. */
async function refusalOf(client: Client, config: string, clock: Clock, signal?: AbortSignal): Promise<string | undefined> {
  for (const ms of whileBusyMs) {
    try {
      return await judgeOnce(client, config, signal);
    } catch (error) {
      if (answerOf(error)?.code !== Code.FailedPrecondition) throw error;
      await clock.sleep(ms * (0.5 + Math.random()), signal);
    }
  }
  return await judgeOnce(client, config, signal);
}

/** It asks in mode `try`: any other dry run stops the timer of a person's `try`. */
const judgeOnce = (client: Client, config: string, signal: AbortSignal | undefined) =>
  client.ask(MachineService, { operation: "apply-config --dry-run", readMaxBytes, signal }, async (calls, options) => {
    try {
      onlyMessage(await calls.applyConfiguration({ data: bytes(config), mode: Mode.TRY, dryRun: true }, options));
      return undefined;
    } catch (error) {
      if (isAnswer(error) && error.code === Code.InvalidArgument) return error.rawMessage;
      throw withoutValues(error, config);
    }
  });

/** Sends a configuration. The mode is always set, because the API's default is to reboot. */
export async function applyConfiguration(
  client: Client,
  permit: Permit,
  config: string,
  { mode, tryMs = 60_000 }: ApplyOptions,
): Promise<ConfigAnswer> {
  const act = client.admit(permit, "apply-config");
  if (mode === "reboot") {
    const { tag } = await readVersion(act.ask, client.machine, act.signal);
    if (since(tag, 14)) {
      const why = `Talos 1.14 removed it, and the machine runs ${tag}: apply with auto, then reboot`;
      throw new UnsupportedError(client.machine, "apply-config --mode reboot", why);
    }
  }
  return await sendConfiguration(act, config, modes[mode], mode === "try" ? Math.trunc(tryMs) : undefined);
}

/** Does not read the version first, because a machine in maintenance may not report it. */
export async function sendConfiguration(act: Admitted, config: string, mode: Mode, tryMs?: number): Promise<ConfigAnswer> {
  const tryModeTimeout =
    tryMs === undefined ? {} : { tryModeTimeout: { seconds: BigInt(Math.trunc(tryMs / 1000)), nanos: (tryMs % 1000) * 1_000_000 } };
  return await act.send(MachineService, { operation: "apply-config" }, (calls, options) =>
    toAnswer(config, calls.applyConfiguration({ data: bytes(config), mode, dryRun: false, ...tryModeTimeout }, options)),
  );
}
