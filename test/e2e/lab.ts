import { rmSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import type { TestContext } from "vitest";
import { parse, stringify } from "yaml";
import type { Resolver } from "#adapters/dns/port.ts";
import { createDocument } from "#adapters/http/openapi/document.ts";
import { routes } from "#adapters/http/routes/mod.ts";
import type { Question } from "#adapters/operator/port.ts";
import { parseConfig } from "#config/load.ts";
import type { Config } from "#config/schema/schema.ts";
import { startServing } from "#config/serve/live-reload.ts";
import type { Lightsout } from "#config/wire/compose.ts";
import { builtinEvents, type Clock, type Entry, type RunSummary, type RuntimeLog, readJournal } from "#events";
import { createReferee } from "#test/adapters/http/referee.ts";
import type { Host } from "#test/lab/host.ts";
import { createRack, type Rack, type RackMachine } from "#test/lab/rack.ts";
import { memoryFolder } from "#test/memory-folder.ts";

/** Ten times real time. The gate's five seconds are then half a second, which is enough for workers on a busy host. */
export const scale = 10;

/** What a lab's `lightsout.yaml` may say besides what the rack says. */
export type Written = {
  [key: string]: unknown;
  machines: ({ name: string; bmc?: Record<string, unknown> } & Record<string, unknown>)[];
};

const referee = createReferee(createDocument(routes, { version: "0.0.0", events: builtinEvents }));

/** A running Lightsout over a rack of its own. */
export interface Scene {
  readonly rack: Rack;
  readonly lightsout: Lightsout;
  readonly folder: string;
  readonly config: Config;
  /** Every line and fact that was logged. */
  readonly told: string[];
  host(name: string): Host;
  /** Calls the HTTP API and returns its JSON, which must be as the OpenAPI document has it. Throws for an error, with the whole answer. */
  call<Answer = unknown>(method: string, path: string, body?: unknown): Promise<Answer>;
  /** Polls until there is a result. Throws with the whole log after twenty minutes of lab time. */
  until<Answer>(what: string, look: () => Promise<Answer | undefined | false> | Answer | undefined | false): Promise<Answer>;
  /** The newest run of a function on a machine. */
  run(machine: string, functionId?: string): Promise<{ summary: RunSummary; journal: readonly Entry[] } | undefined>;
  /** Its journal once it has finished or parked, and everybody can see that. */
  ended(machine: string, functionId?: string): Promise<{ summary: RunSummary; journal: readonly Entry[]; last: Entry }>;
  /** The question that a run on the machine asks. */
  question(machine: string): Promise<Question>;
  decide(question: Question, approve: boolean): Promise<unknown>;
  /** Ends Lightsout and starts it again on the same store and rack, after `between`. */
  restart(between?: () => Promise<void>): Promise<void>;
  /** Reloads with the first configuration plus these parts, and returns the changes. */
  reload(parts: (config: Written) => object, environment?: Record<string, string>): Promise<readonly string[]>;
  sleep(labMs: number): Promise<void>;
  counts(machine: string): { off: number; on: number; reset: number };
  tainted(machine: string): boolean;
  cordoned(machine: string): boolean;
}

/** One machine on a BMC of the given kind, and two that need none: a rack as small as a scene can have. */
export function smallRack(bmc: RackMachine["bmc"], more: Partial<RackMachine> = {}): RackMachine[] {
  return [
    { name: "gpu", bmc, model: "Box1", gpus: 2, bootMs: 15_000, ...more },
    { name: "other-1", bmc: "none", model: "Box2", bootMs: 15_000 },
    { name: "other-2", bmc: "none", model: "Box2", bootMs: 15_000 },
  ];
}

/** Shortens the boots. A lab costs processor time for each of its seconds, and no deadline of Lightsout shrinks with the boot time. */
export const bootingFast = (machines: readonly RackMachine[]): RackMachine[] => machines.map((machine) => ({ ...machine, bootMs: 15_000 }));

/** For the demo's stories: short boots, and none of the boxes that only the story `closet` uses. */
export const storyRack = (machines: readonly RackMachine[]): RackMachine[] =>
  bootingFast(machines.filter(({ name }) => !["kvm-01", "mini-01", "pi-01"].includes(name)));

/** The configuration that all scenes share: short patience, so that a scene takes seconds. */
export function written(rack: Rack, store: string, change: (config: Written) => void = () => undefined): string {
  const config = parse(rack.yaml({ store, listen: "127.0.0.1:0" })) as Written;
  Object.assign(config, { patience: "5s", grace: "15s" });
  change(config);
  return stringify(config);
}

/** Starts a scene that ends with its test. Every machine has been seen healthy when it resolves, unless `watch` is false. */
export async function startScene(
  test: Pick<TestContext, "onTestFinished">,
  options: {
    machines?: RackMachine[];
    store?: string;
    scale?: number;
    /** A clock of that scale. The default waits while the host is busy. */
    clock?: Clock;
    /** Decides which packets a lossy BMC loses. */
    seed?: number;
    change?: (config: Written) => void;
    env?: Record<string, string>;
    log?: RuntimeLog;
    watch?: boolean;
    /** Gives Lightsout the rack's talosconfig. */
    withTalos?: boolean;
    /** Called at every start. */
    resolver?: (folder: string) => Resolver;
    /** Changes the rack before Lightsout starts. */
    prepare?: (rack: Rack) => unknown;
  } = {},
): Promise<Scene> {
  const { machines = smallRack("dell"), store, change, env = {}, watch = true } = options;
  const folder = memoryFolder("lightsout-e2e-");
  test.onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const rack = await createRack({ machines, scale: options.scale ?? scale, clock: options.clock, seed: options.seed, lostAfterMs: 25_000 });
  test.onTestFinished(rack.close);
  await options.prepare?.(rack);
  const told: string[] = [];
  const log: RuntimeLog = {
    fact(name, fact) {
      told.push(`${name.key} ${name.function}: ${JSON.stringify(fact)}`);
      options.log?.fact(name, fact);
    },
    note(level, message, about) {
      told.push(`${level} ${message}`);
      options.log?.note(level, message, about);
    },
  };
  const configured = (parts: (config: Written) => object = () => ({}), more: Record<string, string> = {}): Config => {
    const text = written(rack, store ?? `{ embedded: { path: ${join(folder, "lab.db")} } }`, (all) => {
      change?.(all);
      Object.assign(all, parts(all));
    });
    return parseConfig(text, { file: "lightsout.yaml", folder, env: { ...rack.env, ...env, ...more } });
  };
  const config = configured();
  const lab = {
    log,
    clock: rack.clock,
    osAddress: rack.osAddress,
    kubeconfigText: rack.kubeconfig,
    ...(options.withTalos && { talosconfigText: rack.talosconfig }),
  };
  const open = () => startServing(config, { ...lab, resolver: options.resolver?.(folder) });
  let serving = await open();
  test.onTestFinished(() => serving.close());

  const scene: Scene = {
    rack,
    folder,
    config,
    told,
    get lightsout() {
      return serving.lightsout;
    },
    host: (name) => rack.host(name),
    async call(method, path, body) {
      const answer = await fetch(`${serving.lightsout.url}${path}`, {
        method,
        ...(body === undefined ? {} : { body: JSON.stringify(body), headers: { "content-type": "application/json" } }),
      });
      const { headers, status } = answer;
      const text = await answer.text();
      const objection = referee.objection(method, path, { status, headers, text });
      if (objection !== undefined) throw new Error(objection);
      const said = JSON.parse(text) as never;
      if (!answer.ok) throw new Error(`${method} ${path}: ${answer.status} ${JSON.stringify(said)}`);
      return said;
    },
    async until(what, look) {
      const end = rack.clock.mono() + 20 * 60_000;
      for (;;) {
        const seen = await look();
        if (seen !== undefined && seen !== false) return seen;
        if (rack.clock.mono() > end) throw new Error(`never came: ${what}. It was told:\n${told.join("\n")}`);
        await rack.clock.sleep(500);
      }
    },
    async run(machine, functionId = "node-lost") {
      const { store: log, worker } = serving.lightsout;
      const summary = (await Array.fromAsync(worker.runs.newest()))
        .filter((one) => one.function === functionId && one.key === machine)
        .toSorted((a, b) => (a.startedAt < b.startedAt ? 1 : -1))[0];
      return summary && { summary, journal: (await readJournal(log, summary.subject)).entries };
    },
    ended: (machine, functionId = "node-lost") =>
      scene.until(`the end of ${functionId} on ${machine}`, async () => {
        const run = await scene.run(machine, functionId);
        const last = run?.journal.at(-1);
        return run && (last?.is === "finished" || last?.is === "parked") && run.summary.status === last.is ? { ...run, last } : undefined;
      }),
    question: (machine) =>
      scene.until(`a question about ${machine}`, async () => {
        const { questions } = await scene.call<{ questions: Question[] }>("GET", "/v1/questions");
        return questions.find((question) => question.machine === machine);
      }),
    decide: ({ run, step, nonce, digest }, approve) => scene.call("POST", `/v1/runs/${run}/decide`, { step, nonce, digest, approve }),
    async restart(between) {
      await serving.close();
      await between?.();
      serving = await open();
    },
    reload: async (parts, more) => serving.replace(configured(parts, more)),
    sleep: (labMs) => rack.clock.sleep(labMs),
    counts: (machine) => ({ ...rack.host(machine).count }),
    tainted: (machine) => rack.kube.node(machine).spec.taints?.some(({ key }) => key === "node.kubernetes.io/out-of-service") ?? false,
    cordoned: (machine) => rack.kube.node(machine).spec.unschedulable ?? false,
  };
  if (watch) await scene.sleep(28_000);
  return scene;
}

/** Checks the run, the journal, the machine and the Node after a successful recovery. */
export async function recovered(scene: Scene, machine: string) {
  const run = await scene.ended(machine);
  const node = scene.rack.kube.node(machine);
  return {
    end: run.last.is === "finished" ? `${run.last.status}${run.last.reason ? `: ${run.last.reason}` : ""}` : inspect(run.last),
    ...scene.counts(machine),
    ready: node.status.conditions.some(({ type, status }) => type === "Ready" && status === "True"),
    bootIdIsNew: node.status.nodeInfo.bootID === scene.host(machine).bootId(),
    gpus: Number(node.status.allocatable["nvidia.com/gpu"] ?? 0),
    tainted: scene.tainted(machine),
    cordoned: scene.cordoned(machine),
    // The rights in deploy/kubernetes are enough for it.
    forbidden: scene.rack.kube.forbidden,
  };
}

/** Off once, on once, and back in service with all its GPUs. */
export const backInService = {
  end: "ok",
  off: 1,
  on: 1,
  reset: 0,
  ready: true,
  bootIdIsNew: true,
  gpus: 2,
  tainted: false,
  cordoned: false,
  forbidden: [],
};

/** The machine's power was not switched. */
export const untouched = { off: 0, on: 0, reset: 0 };
