import { expect, onTestFinished, test } from "vitest";
import { machinesOf } from "#config/wire/machines.ts";
import { createMemoryStore, dayMs, instanceLossRecord } from "#events";
import { createFakeTime, createFakeWorld } from "#functions/testing/mod.ts";
import { createPhones } from "#test/simulate/phones.ts";
import { configOf, paces, startProcess } from "#test/simulate/process.ts";

const plain = configOf({ machines: 3 });
const config = { ...plain, notify: { ...plain.notify, normal: ["on-call"] } };
const pace = { ...paces.quick, leases: paces.close.leases };

/** Two instances that have run for six minutes. `a` leads. */
async function startSite() {
  const time = createFakeTime({ turns: 0 });
  const clock = time.clock();
  onTestFinished(() => clock.kill());
  const store = createMemoryStore({ clock });
  const { api, ports } = createFakeWorld(clock, { machines: machinesOf(config), site: config.site, etcd: true });
  api.watchMs = pace.lookMs.nodes;
  const phones = createPhones(clock, { kind: "ntfy", people: ["on-call"] });
  const chats = [phones.chat];
  const log = { fact: () => undefined, note: () => undefined };
  const onTyped = (_, deliver) => deliver(`typed-${clock.mono()}`);
  const start = async (name: string) => {
    const process = await startProcess({ name, config, store, time, pace, ports, chats, wallOffsetMs: 0, log, sabotage: {}, onTyped });
    onTestFinished(process.kill);
    return process;
  };
  /** Lets time pass, and returns the entries about instances. */
  const after = async (minutes: number) => {
    await clock.sleep(minutes * 60_000);
    return (await store.kv.list("attention")).map(({ value }) => value).filter(({ id }) => id.includes("instances/"));
  };
  const [a, b] = [await start("a"), await start("b")];
  await after(6);
  return { a, after, b, phones, start, store };
}

type Story = (site: Awaited<ReturnType<typeof startSite>>) => Promise<unknown>;

const missing = [{ id: "instances/missing", severity: "normal", what: expect.stringContaining("only 1 of 2 instances") }];

async function stop(process) {
  await process.worker.stop();
  process.kill();
}

test("a dead instance is reported after 15 minutes, until one with any name replaces it", async () => {
  const { a, after, b, phones, start } = await startSite();
  a.kill();
  expect(await after(14)).toEqual([]);
  expect(await after(5)).toMatchObject(missing);
  expect(JSON.stringify(await b.status())).toContain("only 1 of 2");
  expect(JSON.stringify(phones.of("on-call"))).toContain("only 1 of 2");
  await start("c");
  expect(await after(4)).toEqual([]);
});

test("an accepted loss is news, and is forgotten after a day", async () => {
  const { a, after, b } = await startSite();
  b.kill();
  expect(await after(19)).toMatchObject(missing);
  await a.type("lightsout accept instances/missing");
  expect(await after(1)).toMatchObject([{ id: "accepted/instances/missing", severity: "news" }]);
  a.setClock(dayMs);
  expect(await after(20)).toEqual([]);
});

const reported: Record<string, Story> = {
  async "both hosts lose power, and one returns"({ a, b, start }) {
    a.kill();
    b.kill();
    await start("c");
  },
  async "the survivor reloads before the death, and restarts after it"({ a, after, b, start }) {
    await a.reload(config);
    b.kill();
    await after(1);
    await stop(a);
    await start("c");
  },
  async "the instance restarts, but fails to start"({ after, b, start }) {
    b.kill();
    await after(1);
    await stop(await start("c"));
  },
};

test.for(Object.keys(reported))("an instance is missing if %s", async (name) => {
  const site = await startSite();
  await reported[name](site);
  expect(await site.after(19)).toMatchObject(missing);
});

const harmless: Record<string, Story> = {
  "an orderly stop": ({ b }) => stop(b),
  "a reload": ({ b }) => b.reload(config),
  async "crashes with immediate restarts"({ after, b, start }) {
    let last = b;
    for (const minutes of [0.1, 1.2, 3, 0]) {
      last.kill();
      last = await start(`c${minutes * 10}`);
      await after(minutes);
    }
  },
  async "a rolling update that kills the old pod after the new one has started"({ after, b, start }) {
    await start("c");
    await after(3);
    b.kill();
  },
  async "a stall that costs the lease"({ after, b }) {
    b.freeze();
    await after(2);
    b.thaw();
  },
};

test.for(Object.keys(harmless))("no loss remains to be reported after %s", async (name) => {
  const site = await startSite();
  await harmless[name](site);
  await site.after(4);
  expect(await instanceLossRecord.get(site.store)).toBeUndefined();
});
