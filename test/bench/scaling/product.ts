// Replays a trace through a whole Lightsout instance in fake time.
import { loadCommands } from "#adapters/cli/groups.ts";
import { parseConfig } from "#config/load.ts";
import { machinesOf } from "#config/wire/machines.ts";
import { createMemoryStore } from "#events";
import { hardwareOf } from "#functions/shared/fleet/drills.ts";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { createPhones } from "#test/simulate/phones.ts";
import { startProcess } from "#test/simulate/process.ts";
import { type Cluster, createCluster, type Workload } from "./cluster.ts";
import { bootMs, connect } from "./connect.ts";
import { hour } from "./trace.ts";

interface Options extends Workload {
  /** `scale` of every pool. */
  readonly scale?: object;
  readonly trust?: string;
  /** Receives a line for each thing that happens. */
  readonly story?: ((line: string) => void) | undefined;
}

/** The scaler runs at its real pace. Nothing fails in a replay, so the other controllers poll rarely, which saves processor time. */
const pace = {
  lookMs: { scaler: 60_000, nodes: 25_000, serving: 900_000, power: 300_000, talos: 3_600_000, ups: 900_000 },
  leases: { heartbeatMs: 120_000, ttlMs: 390_000 },
};

function count(counts: Record<string, number>, key: string): void {
  counts[key] = (counts[key] ?? 0) + 1;
}

function configOf({ machines }: Cluster, { scale = {}, trust = "ask" }: Options) {
  const controlPlane = { name: "cp-1", role: "control-plane", pool: "control" };
  const all = [controlPlane, ...machines.map(({ gpus, name }) => ({ name, gpus, pool: gpus > 0 ? "gpu" : "cpu" }))];
  const written = {
    site: "test",
    trust,
    storage: "none",
    people: { "on-call": { role: "admin", ntfy: `\${env:NTFY}` } },
    pools: Object.fromEntries(all.slice(1).map(({ pool }) => [pool, { scale }])),
    machines: all.map((machine, index) => {
      const bytes = [Math.floor(index / 250), (index % 250) + 1];
      const hex = bytes.map((byte) => byte.toString(16).padStart(2, "0"));
      const bmc = { kind: "redfish", address: `198.18.${bytes.join(".")}`, user: "lightsout", password: `\${env:BMC}` };
      return {
        ...machine,
        uuid: `4c4c4544-0033-4a10-8051-c7c04f5a${hex.join("")}`,
        macs: [`52:54:00:00:${hex.join(":")}`],
        address: `198.19.${bytes.join(".")}`,
        bmc,
      };
    }),
  };
  const env = { BMC: "a-password", NTFY: "https://ntfy.invalid/lightsout-0123456789abcdef0123456789abcdef" };
  return parseConfig(JSON.stringify(written), { file: "lightsout.yaml", folder: "/nowhere", env });
}

/** Starts a replay at hour 0. The caller must stop it. */
export async function startReplay(options: Options) {
  await loadCommands();
  // Without jitter, a replay gives the same figures every time.
  const { random } = Math;
  Math.random = () => 0.5;
  const cluster = createCluster(options);
  const config = configOf(cluster, options);
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const began = clock.mono();
  const now = () => (clock.mono() - began) / 1000;
  const note = (line: string) => options.story?.(`[${(now() / hour).toFixed(3)} h] ${line}`);
  const world = createFakeWorld(clock, { machines: machinesOf(config) });
  world.api.watchMs = pace.lookMs.nodes;
  const { scheduling, sync } = connect(cluster, world, clock, note);
  sync(0);

  const runs: Record<string, number> = {};
  const messages: Record<string, number> = {};
  const texts: string[] = [];
  const phones = createPhones(clock, { kind: "ntfy", people: ["on-call"] }, ({ edits, message }) => {
    if (edits > 0) return;
    count(messages, message.severity);
    texts.push([message.text, ...message.lines].join(" | "));
    note(`phone, ${message.severity}: ${texts.at(-1)}`);
  });
  let isSyncDue = false;
  /** A run may have changed a Node, which a real watch shows at once. */
  const syncSoon = async () => {
    if (isSyncDue) return;
    isSyncDue = true;
    await clock.sleep(100);
    isSyncDue = false;
    if (now() < cluster.end) sync(now());
  };
  const lightsout = await startProcess({
    name: "lightsout",
    config,
    time,
    pace,
    store: createMemoryStore({ clock }),
    wallOffsetMs: 0,
    sabotage: {},
    ports: { ...world.ports, scheduling },
    chats: [phones.chat],
    log: {
      fact(run, fact) {
        void syncSoon();
        if (fact.is !== "finished") return;
        count(runs, `${run.function} ${fact.status}`);
        if (fact.status !== "ok") note(`${run.function} ${fact.status}: ${fact.reason}`);
      },
      note: (level, message) => level !== "info" && note(`log: ${message}`),
    },
    onTyped: (_, deliver) => deliver(`typed-${clock.mono()}`),
  });
  for (const { facts, name } of options.trust === "observe" ? [] : world.machines()) {
    const drill = { run: "before", offMs: 5000, bootMs: bootMs + 5000, gpus: facts.gpus, at: new Date(clock.now()).toISOString() };
    await lightsout.worker.runtime.settings.setDrill(name, { ...drill, hardware: await hardwareOf(name, world.ports) });
  }

  return {
    cluster,
    world,
    lightsout,
    /** The texts of the notifications so far. */
    texts,
    /** Plays the trace up to this hour, by default to its end. */
    async playUntil(hours = options.hours): Promise<void> {
      const end = Math.min(hours * hour, cluster.end);
      while (now() < end) {
        const pause = sync(now()) ? 5 : cluster.pending.size > 0 ? 15 : 60;
        await clock.sleep(Math.max(1, Math.ceil(1000 * Math.min(pause, Math.min(end, cluster.nextEvent()) - now()))));
      }
      cluster.advance(now());
    },
    /** Runs `lightsout <command>`, and returns its output. */
    async type(command: string): Promise<string> {
      // Fake time runs on while a long report pauses, so the first attempt can time out.
      const attempt = () => lightsout.type(`lightsout ${command}`);
      return ((await attempt()) ?? (await attempt()))?.out ?? "";
    },
    /** `runs` counts by function and status, and `messages` by severity. */
    result: () => ({ ...cluster.result(), runs, messages, violations: world.machines().flatMap(({ violations }) => violations) }),
    stop(): void {
      lightsout.kill();
      clock.kill();
      Math.random = random;
    },
  };
}

/** Replays a whole trace, and returns the measurements. */
export async function replayProduct(options: Options) {
  const replay = await startReplay(options);
  try {
    await replay.playUntil();
    return replay.result();
  } finally {
    replay.stop();
  }
}
