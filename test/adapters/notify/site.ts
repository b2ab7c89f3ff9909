import { onTestFinished } from "vitest";
import type { Chat, Message } from "#adapters/chat/port.ts";
import { parseConfig } from "#config/load.ts";
import type { Config } from "#config/schema/schema.ts";
import { machinesOf } from "#config/wire/machines.ts";
import {
  type Controller,
  createAttention,
  createMemoryStore,
  createSettings,
  type EventStore,
  type FunctionSpec,
  type NewEntry,
} from "#events";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { createPhones } from "#test/simulate/phones.ts";
import { configOf, type Process, paces, startProcess } from "#test/simulate/process.ts";

export const minutes = 60_000;
export const labels = (message: Message | undefined) => message?.buttons.map(({ label }) => label);
export const textOf = (message: Message | undefined) => [message?.text, ...(message?.lines ?? [])].join("\n");

const people: Config["people"] = {
  sam: { role: "admin", addresses: {} },
  kim: { role: "operator", addresses: {} },
  vic: { role: "viewer", addresses: {} },
  oncall: { role: "viewer", addresses: {} },
};

interface Options {
  /** `quiet` and `timezone` as in `lightsout.yaml`. */
  readonly yaml?: string;
  readonly notify?: Partial<Config["notify"]>;
  readonly config?: Partial<Config>;
  readonly pager?: Pick<Chat, "repeatMs">;
  /** A real client, in place of the phones. */
  readonly chat?: Chat;
  /** The site's own functions. */
  readonly functions?: readonly FunctionSpec[];
  readonly controller?: (controller: Controller) => Controller;
}

/** The whole program over ten fake machines that have passed no drill, so that it asks. It is Thursday, 00:05 UTC. */
export async function startPeople(options: Options = {}) {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  const store = createMemoryStore({ clock });
  const base = configOf({ machines: 10 });
  const { quiet, timezone } = parseConfig(options.yaml ?? "timezone: UTC", { file: "test", folder: "/nowhere", env: {} });
  const config: Config = {
    ...{ ...base, people, quiet, timezone, ...options.config },
    http: { ...base.http, url: "https://lightsout.example" },
    notify: { ...base.notify, urgent: ["sam", "kim"], ...options.notify },
  };
  const world = createFakeWorld(clock, { machines: machinesOf(config), site: config.site, etcd: true });
  world.api.watchMs = paces.close.lookMs.nodes;
  const phones = createPhones(clock, { kind: "chat", people: ["sam", "kim", "vic"] });
  const pager = createPhones(clock, { kind: "pager", people: ["oncall"], pages: true, ...options.pager });
  /** Keeps the fake time from moving until work on a real socket is done. */
  const inRealTime = async <Result>(work: Promise<Result>): Promise<Result> => {
    let isDone = false;
    void Promise.allSettled([work]).then(() => {
      isDone = true;
    });
    while (!isDone) await clock.sleep(0);
    return work;
  };
  const awaited = (chat: Chat): Chat => ({
    ...chat,
    send: (...given) => inRealTime(chat.send(...given)),
    edit: (...given) => inRealTime(chat.edit(...given)),
  });
  const chats = options.chat ? [awaited(options.chat)] : [phones.chat, pager.chat];
  /** Calls of the store that fail for the bucket of messages. */
  const failing = new Set<"list" | "put">();
  const fail = (call: "list" | "put", bucket: string) =>
    bucket === "messages" && failing.has(call) ? Promise.reject(new Error("the store is away")) : undefined;
  const faulty = ({ kv, ...rest }: EventStore): EventStore => ({
    ...rest,
    kv: { ...kv, list: (bucket) => fail("list", bucket) ?? kv.list(bucket), put: (...put) => fail("put", put[0]) ?? kv.put(...put) },
  });
  const functions = (builtin: readonly FunctionSpec[]) => [...builtin, ...(options.functions ?? [])];
  const processes: Process[] = [];
  const start = async () => {
    const started = await startProcess({
      ...{ name: `lightsout-${processes.length}`, config, store, time, pace: paces.close, ports: world.ports, wallOffsetMs: 0 },
      ...{
        log: { fact: () => undefined, note: () => undefined },
        sabotage: { store: faulty, functions, controller: options.controller },
        chats,
      },
    });
    processes.push(started);
    return started;
  };
  onTestFinished(() => {
    for (const one of [...processes, clock]) one.kill();
  });
  const process = await start();
  const pass = (length: number) => clock.sleep(length * minutes);
  await pass(5);
  const attention = createAttention(store, clock);
  return {
    ...{
      clock,
      store,
      world,
      config,
      phones,
      pager,
      process,
      failing,
      start,
      pass,
      inRealTime,
      attention,
      settings: createSettings(store),
    },
    /** Puts an entry on the attention list, and waits a minute. */
    async raise(id: string, entry: Partial<NewEntry> = {}) {
      await attention.raise({ id, severity: "urgent", what: `There is ${id}`, machines: [], commands: [], ...entry });
      await pass(1);
    },
    /** Makes a machine hang with a pod that runs nowhere else, and returns sam's newest message when its recovery asks. */
    async lose(machine = "worker-1") {
      world.machine(machine).pods = [{ name: `db-${machine}`, owner: `StatefulSet/db-${machine}` }];
      world.machine(machine).hang();
      await pass(9);
      return phones.of("sam").at(-1);
    },
  };
}
