import { type Context, Hono } from "hono";
import { z } from "zod";
import {
  type Clock,
  type Duration,
  type Entry,
  explain,
  hourMs,
  LightsoutError,
  type RuntimeLog,
  sleepRequested,
  undoneIn,
  undoneWords,
  wakeRequested,
} from "#events";
import type { OperatorApi } from "../operator/port.ts";
import { submitEvent } from "../operator/submit.ts";
import { createAuthenticator, requireRole } from "./auth.ts";
import { parseBody, readText } from "./body.ts";
import { ProblemError } from "./problem.ts";
import { json } from "./route.ts";
import type { Servable } from "./serve.ts";
import { tokenDigest } from "./token.ts";

interface Options {
  readonly token: string;
  /** How long a woken machine does not fall asleep by itself. */
  readonly awakeFor: Duration;
  readonly clock: Clock;
  readonly log: Pick<RuntimeLog, "note">;
}

const who = { name: "nightwatch", role: "operator" } as const;
const source = "lightsout/nightwatch";
/** A call is answered after this time, even if its run has not ended. */
const timeoutMs = hourMs;
const everyMs = 500;
/** Runs of these functions end soon or give way, so a call waits for them. */
const brief = ["wake", "sleep", "csr-approver", "drift-repair"];

/** Options of nightwatch that would skip a safety check. They are accepted, so that scripts keep working, and the answer says this. */
const ignored = {
  forceBmcOff: "ignored: a sleep never cuts the power. To cut it: lightsout power off --hard",
  skipGpuWait: "ignored: a machine takes pods only when it offers all its declared GPUs",
};

/** Creates the HTTP API of nightwatch (github.com/imlach/nightwatch) on top of `wake` and `sleep`. Its token is valid for nothing else. */
export function createNightwatchApp(operator: OperatorApi, { awakeFor, clock, log, token }: Options): Servable {
  const authenticate = createAuthenticator([{ ...who, sha256: tokenDigest(token) }], clock.now);
  /** The machines with an open call. A run is listed only a moment after its event. */
  const called = new Set<string>();

  const machineOf = (node: string): string => {
    // As `lightsout import nightwatch` renames it.
    const name = node.toLowerCase().replace(/[^a-z0-9.-]/g, "-");
    if (operator.inventory().some((machine) => machine.name === name)) return name;
    throw new ProblemError(404, "LO_UNKNOWN_MACHINE", `unknown node "${node}"`);
  };

  /** A caller expects its order to be carried out now, and not when a freeze or another run has ended. */
  const whyNotNow = async (machine: string): Promise<string | undefined> => {
    const [frozen, { others, own }] = await Promise.all([operator.frozen(), operator.held(machine)]);
    if (frozen) return `frozen by ${frozen.by}: ${frozen.reason}`;
    for await (const { event, function: name, run, status } of operator.runs(machine)) {
      if (status === "finished") break;
      const blocks = event.source === source || !brief.includes(name) || status === "parked";
      if (blocks) return `${machine} already has an operation in progress: ${name} (run ${run})`;
    }
    return own[0] ?? others[0];
  };

  /** Only reads the store, which stays open during a reload. If the caller leaves, the run goes on. */
  const outcomeOf = async (run: string, left: AbortSignal): Promise<{ journal: readonly Entry[]; error?: string }> => {
    for (const end = clock.mono() + timeoutMs; ; ) {
      await clock.sleep(everyMs);
      const { journal = [], summary } = (await operator.run(run)) ?? {};
      const last = journal.at(-1);
      if (summary?.status === "finished" && last?.is === "finished")
        return last.status === "ok" ? { journal } : { journal, error: `${last.status}: ${last.reason ?? `lightsout show ${run}`}` };
      const needsPerson = summary?.status === "asking" || summary?.status === "parked";
      if (needsPerson || left.aborted || clock.mono() >= end) {
        const state = needsPerson ? "waits for a person" : "goes on";
        return { journal, error: `the run ${state}: ${summary?.reason ?? "it has not begun"}. Next: lightsout show ${run}` };
      }
    }
  };

  const order = (type: string, data: object, option: keyof typeof ignored) => async (c: Context) => {
    const node = c.req.param("node") ?? "";
    const machine = machineOf(node);
    const body = await readOptions(c.req.raw, option);
    const event = { type, data: { machine, ...data }, origin: "operator", source, actor: who.name } as const;
    const notes = body[option] ? [stepOf(option, true, clock.now(), ignored[option])] : [];
    const reply = (error: string | undefined, done: typeof notes = []) => {
      const [steps, status] = [[...notes, ...done], error === undefined ? 200 : 409];
      log.note("info", `${who.name}: ${body.dryRun ? "plan of " : ""}${type} ${machine}: ${status}`);
      return json({ ok: error === undefined, node, ...(steps.length > 0 && { steps }), error }, status);
    };
    const busy = await whyNotNow(machine);
    if (busy !== undefined || called.has(machine)) return reply(busy ?? `${machine} already has an operation in progress`);
    if (body.dryRun) return reply((await operator.plan(event)).find(({ stops }) => stops !== undefined)?.stops);
    called.add(machine);
    try {
      const [run] = (await submitEvent(operator, event, (role, what) => requireRole(who, role, what))).runs;
      if (run === undefined) return reply(`no function listens to ${type}`);
      const { error, journal } = await outcomeOf(run, c.req.raw.signal);
      return reply(error, journal.flatMap(stepsOf));
    } finally {
      called.delete(machine);
    }
  };

  const app = new Hono();
  app.get("/healthz", (c) => c.text("ok\n"));
  app.use(async (c, next) => {
    const known = await authenticate(c.req.header("authorization") ?? null).catch(() => undefined);
    return known ? next() : c.json({ error: "unauthorized" }, 401, { "www-authenticate": "Bearer" });
  });
  app.post("/v1/nodes/:node/wake", order(wakeRequested.type, { for: awakeFor }, "skipGpuWait"));
  app.post("/v1/nodes/:node/drain-shutdown", order(sleepRequested.type, { drain: true }, "forceBmcOff"));
  app.get("/v1/nodes/:node/status", async (c) => {
    const node = c.req.param("node");
    const [{ power = "", powerState = "unknown" } = {}] = (await operator.machines({ names: [machineOf(node)], live: true })).machines;
    return json({ node, bmcPower: powerState, ...(powerState === "unknown" && { bmcError: power }) });
  });
  app.onError((error, c) => {
    if (error instanceof ProblemError) return json({ error: error.message }, error.status);
    log.note("error", `${who.name}: ${c.req.method} ${c.req.path} failed: ${explain(error)}`);
    const text = error instanceof LightsoutError ? explain(error) : "something failed inside Lightsout; see its log";
    return json({ ok: false, node: c.req.param("node"), error: text }, 500);
  });
  return { fetch: app.fetch, guarded: true, endStreams: () => undefined };
}

/** Like nightwatch, it ignores the media type, and refuses unknown keys: a misspelt `dryRun` must not act. */
async function readOptions(request: Request, option: string): Promise<Record<string, unknown>> {
  const flag = z.boolean().nullish();
  const text = (await readText(request, 4096)).trim();
  try {
    return parseBody(z.strictObject({ dryRun: flag, [option]: flag }), JSON.parse(text || "{}") ?? {});
  } catch (error) {
    throw new ProblemError(400, "LO_HTTP_INVALID", `invalid request body: ${explain(error)}`);
  }
}

const stepOf = (name: string, succeeded: boolean, at: number, message?: string) => ({
  name,
  succeeded,
  message,
  at: new Date(at).toISOString(),
});

function stepsOf(entry: Entry) {
  const undone = undoneIn(entry);
  if (entry.is === "done") return [stepOf(entry.step, !undone, entry.at, undone && undoneWords[undone])];
  if (entry.is === "outcome")
    return [stepOf(entry.step, entry.result !== "not-done" && entry.result !== "cannot-tell", entry.at, entry.seen)];
  return entry.is === "failed" ? [stepOf(entry.step, false, entry.at, entry.error)] : [];
}
