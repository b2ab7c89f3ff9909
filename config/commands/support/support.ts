import { closeSync, createReadStream, openSync, statSync, writeFileSync } from "node:fs";
import { availableParallelism, release, totalmem } from "node:os";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import type { CliHooks } from "#adapters/cli/mod.ts";
import { maxSupportMachines, type SupportOptions, type SupportResult } from "#adapters/cli/support-hooks.ts";
import { explain, harmlessJson, isObject, LightsoutError, messageOf } from "#events";
import { createScrubber, type Scrubber } from "../../scrubber.ts";
import { readConfiguration } from "./configuration.ts";
import { type Attempt, readServer } from "./server.ts";

const maxItems = 200;
const maxTextLength = 2000;
const maxLogBytes = 2 ** 20;

/** `lightsout support`: writes what can be collected, and lists what cannot. Everything passes the scrubber at the end. */
export async function writeBundle(options: SupportOptions, { doctor, env }: Pick<CliHooks, "doctor" | "env">): Promise<SupportResult> {
  const scrubber = createScrubber();
  for (const [name, value = ""] of Object.entries(env)) if (/PASS|SECRET|TOKEN|KEY/i.test(name)) scrubber.addText(value);
  const missing: string[] = [];
  const attempt: Attempt = async (what, collect) => {
    try {
      return await collect();
    } catch (error) {
      missing.push(`${what}: ${explain(error)}`);
      return undefined;
    }
  };

  const log = options.log === undefined ? undefined : await readLog(options.log);
  const configuration = await attempt("the configuration (--config)", () => readConfiguration(options.config, env, scrubber));
  const server = await attempt("the server's state", () => readServer(options, attempt, scrubber));
  const preferred = new Set(server?.machines ?? options.machines);
  const configured = configuration?.config?.machines ?? [];
  const matching = configured.filter(({ name }) => preferred.has(name));
  const machines = matching.length > 0 ? matching : configured.slice(0, maxSupportMachines);
  const file = resolve(options.out);
  // The service's user could not create the file in this folder.
  const descriptor = writing(() => openSync(file, "wx", 0o600));
  options.dropRoot?.();
  const checks = await attempt("the doctor checks", () => {
    if (!options.doctor) return undefined;
    if (!configuration?.config) throw new Error("they need a valid configuration");
    return doctor({ config: options.config, machines: machines.map(({ name }) => name) });
  });

  const parts = {
    missing,
    configuration: configuration?.shown,
    doctor: checks && Object.groupBy(checks, ({ subject }) => subject),
    server: server?.shown,
  };
  const bundle = {
    version: options.version,
    createdAt: new Date().toISOString(),
    host: describeHost(),
    ...(sanitize(parts, scrubber) as object),
    log: log === undefined ? undefined : scrubber.scrub(log).split("\n"),
  };
  const content = `${JSON.stringify(bundle, undefined, 2).split("\n").map(harmlessJson).join("\n")}\n`;
  writing(() => {
    writeFileSync(descriptor, content);
    closeSync(descriptor);
  });
  return {
    file,
    bytes: Buffer.byteLength(content),
    missing: missing.map(scrubber.scrub),
    knowsSecrets: configuration?.unread.length === 0,
  };
}

const describeHost = (): object => ({
  node: process.versions.node,
  system: `${process.platform} ${release()} ${process.arch}`,
  cores: availableParallelism(),
  memoryBytes: totalmem(),
});

/** Scrubs and shortens every text, list and map. Scrubbing comes first, because a truncated secret would not be recognised. */
function sanitize(value: unknown, scrubber: Scrubber): unknown {
  if (typeof value === "string") return scrubber.scrub(value).slice(0, maxTextLength);
  if (Array.isArray(value)) return withoutMiddle<unknown>(value, (note) => note).map((item) => sanitize(item, scrubber));
  if (!isObject(value)) return value;
  const entries = withoutMiddle<[string, unknown]>(Object.entries(value), (note) => ["…", note]);
  return Object.fromEntries(entries.map(([key, item]) => [sanitize(key, scrubber), sanitize(item, scrubber)]));
}

/** Keeps both ends, which in a journal are the cause and the result. */
function withoutMiddle<Item>(items: readonly Item[], marker: (note: string) => Item): readonly Item[] {
  if (items.length <= maxItems) return items;
  return [...items.slice(0, maxItems / 2), marker(`(${items.length - maxItems} omitted)`), ...items.slice(-maxItems / 2)];
}

/** The last whole lines of a log of any size. */
async function readLog(file: string): Promise<string> {
  try {
    const stats = statSync(file);
    if (!stats.isFile()) throw new Error("it is not a regular file");
    const start = Math.max(0, stats.size - maxLogBytes);
    const tail = await text(createReadStream(file, { start, end: stats.size }));
    if (tail.includes("\0")) throw new Error("it is not UTF-8 text");
    return start === 0 ? tail : tail.replace(/^[^\n]*\n?/, "");
  } catch (cause) {
    throw new LightsoutError("LO_SUPPORT", `Cannot read the log ${file}: ${messageOf(cause)}`, {
      hint: "Save the log to a text file, and pass that to --log",
      cause,
    });
  }
}

function writing<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (cause) {
    throw new LightsoutError("LO_SUPPORT", `Cannot create the bundle: ${messageOf(cause)}`, {
      hint: "Use --out to name a new file in a folder that you can write to",
      cause,
    });
  }
}
