import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { createEmbeddedStore } from "#adapters/embedded/mod.ts";
import { createArms } from "#adapters/netboot/arms.ts";
import type { Bucket, Clock, Entry, EventStore, Stream, Worker } from "#events";
import { createFakeTime, createFakeWorld, type FakeMachine, type FakeWorld } from "#functions/testing/mod.ts";
import { assemble } from "../functions/assemble.ts";
import { memoryFolder } from "../memory-folder.ts";
import { budget, type Left, type MachineLeft, machines, scenes, siteFunctions } from "./scenes.ts";

/** The embedded store answers in a later turn of the event loop. */
export const createSlowTime = () => createFakeTime({ turns: 6 });

/** The fake machines read arms from memory. This keeps them in the store too, as the boot server does. */
export function storeArms({ netboot }: FakeWorld, store: EventStore, clock: Clock): void {
  const [fake, real] = [{ ...netboot.arms }, createArms({ kv: store.kv, clock })];
  const both =
    (name: "arm" | "consume" | "disarm") =>
    async (...args: unknown[]) => {
      await Reflect.apply(real[name], real, args);
      return await Reflect.apply(fake[name], fake, args);
    };
  Object.assign(netboot.arms, { arm: both("arm"), consume: both("consume"), disarm: both("disarm") });
}

const streams: readonly Stream[] = ["events", "journal", "dead"];
const buckets: readonly Bucket[] = ["claims", "ledger", "incidents", "reservations", "settings", "arms"];

export async function countsOf({ kv, log }: EventStore): Promise<Left["counts"]> {
  const records = streams.map(async (stream) => [stream, (await log.read(stream, ">")).length]);
  const entries = buckets.map(async (bucket) => [bucket, (await kv.list(bucket)).length]);
  return Object.fromEntries(await Promise.all([...records, ...entries]));
}

/**
 * A store that never answers an append at which a scene dies. So each run stands still at its own moment, as if killed there.
 *
 * @param dead gets the subject of each such journal, by its machine
 */
function dying(store: EventStore, journals: Map<string, Entry[]>, dead: Map<string, string>): EventStore {
  const append: EventStore["log"]["append"] = (stream, subject, data, options) => {
    if (stream !== "journal") return store.log.append(stream, subject, data, options);
    const [entry, journal] = [data as unknown as Entry, journals.get(subject) ?? []];
    const [started] = journal;
    if (started?.is === "started" && (dead.get(started.key) === subject || scenes[started.key]?.diesAt?.(entry, journal))) {
      dead.set(started.key, subject);
      return new Promise(() => undefined);
    }
    journals.set(subject, [...journal, entry]);
    return store.log.append(stream, subject, data, options);
  };
  return { ...store, log: { ...store.log, append } };
}

function leftOf(machine: FakeMachine): MachineLeft {
  const { cordonedBy, unschedulable } = machine.node;
  const { next, slots } = machine.system;
  const about = { power: machine.power(), hangs: machine.power() === "on" && !machine.up(), boot: machine.kernel() };
  return { ...about, node: { cordonedBy, unschedulable }, override: machine.override, system: { next, slots } };
}

interface Site {
  readonly world: FakeWorld;
  readonly worker: Worker;
  readonly clock: Clock;
  readonly journals: ReadonlyMap<string, readonly Entry[]>;
  readonly dead: ReadonlyMap<string, string>;
}

async function playScenes({ clock, dead, journals, worker, world }: Site): Promise<void> {
  let count = 0;
  const say = (type: string, data: object) =>
    worker.accept({
      type,
      data: JSON.parse(JSON.stringify(data)),
      id: `event-${count++}`,
      origin: "operator",
      source: "test",
      actor: "alice",
    });
  const agreed = new Set<string>();
  /** Says yes to questions until the newest run of the machine has died, ended, parked or asks in vain. */
  const follow = async (machine: string): Promise<void> => {
    for (const end = clock.mono() + 1_800_000; !dead.has(machine); await clock.sleep(5000)) {
      if (clock.mono() > end)
        throw new Error(`${machine} does not get to its moment: ${(await worker.runs.open()).find(({ key }) => key === machine)?.reason}`);
      for (const [subject, [started, ...rest]] of journals) {
        const last = rest.at(-1);
        if (started?.is !== "started" || !last) continue;
        const isUnanswered = last.is === "asked" && scenes[started.key]?.isUnanswered;
        if (started.key === machine && (isUnanswered || last.is === "finished" || last.is === "parked")) return;
        if (last.is !== "asked" || isUnanswered || agreed.has(last.nonce)) continue;
        agreed.add(last.nonce);
        await say("approval-decided", {
          run: subject.split(".")[1],
          step: last.step,
          nonce: last.nonce,
          digest: last.digest,
          approve: true,
        });
      }
    }
  };

  await say("hold-requested", { scope: "machine", name: "held", reason: "a fan is being replaced" });
  await say("trust-changed", { scope: "machine", name: "held", trust: "observe" });
  world.machine("failed").host.bootMs = 86_400_000;
  world.machine("cycle-parked").bmc.ignores = 2;
  const ended = { "switched-off": "power-off-requested", drilled: "drill-requested", failed: "power-cycle" };
  for (const [machine, type] of Object.entries(ended)) await say(type, { machine });
  for (const machine of Object.keys(ended)) await follow(machine);

  for (const [machine, { order }] of Object.entries(scenes)) {
    const [type, data] = order;
    if (!worker.runtime.specs.some(({ on }) => on.type === type)) continue;
    if (type === "node-lost") {
      world.machine(machine).hang();
      await clock.sleep(60_000);
      await worker.runtime.incidents.open(machine, "seen to go", clock.now());
    }
    await say(type, { machine, ...data });
    await follow(machine);
  }
  // This one waits for its machine.
  await say("upgrade-requested", { machine: "cycle-in-power-on", version: "v1.13.10" });
  await clock.sleep(10_000);
}

/** Lets this tree fill an embedded store, and writes it into `folder` with the state of the machines, as a killed process leaves them. */
export async function leaveStore(folder: string): Promise<void> {
  const scratch = memoryFolder("lightsout-release-");
  const time = createSlowTime();
  const [clock, ofWorker] = [time.clock(), time.clock()];
  const path = join(scratch, "store.db");
  const store = await createEmbeddedStore({ path, site: "test", clock });
  try {
    const world = createFakeWorld(clock, { machines });
    storeArms(world, store, clock);
    const [journals, dead] = [new Map<string, Entry[]>(), new Map<string, string>()];
    const functions = await siteFunctions();
    const { worker } = assemble({ store: dying(store, journals, dead), clock: ofWorker, world, functions, budget });
    await worker.start();
    await playScenes({ world, worker, clock, journals, dead });
    ofWorker.kill();
    await clock.sleep(1000);
    const touched = world.machines().filter(({ name }) => !name.startsWith("idle-"));
    const left: Left = {
      at: clock.now(),
      counts: await countsOf(store),
      machines: Object.fromEntries(touched.map((one) => [one.name, leftOf(one)])),
    };
    await store.close();
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "store.db.gz"), gzipSync(readFileSync(path), { level: 9 }));
    writeFileSync(join(folder, "store-left.json.gz"), gzipSync(JSON.stringify(left), { level: 9 }));
  } finally {
    ofWorker.kill();
    clock.kill();
    await store.close();
    rmSync(scratch, { recursive: true });
  }
}
