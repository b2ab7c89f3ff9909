import { gunzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { createFeed } from "#adapters/dashboard/feed.ts";
import type { Message } from "#adapters/dashboard/message.ts";
import type { Board, Tile } from "#adapters/operator/port.ts";
import { createFakeTime } from "#events/testing/fake-time.ts";

const tile = (id: string, says = "Ready"): Tile => ({ id, says, pool: "gpu", state: "ready", lamps: ["on", "on", "on", "on"] });

function start() {
  const clock = createFakeTime().clock();
  const site = { reads: 0, store: async () => {}, machines: Array.from({ length: 200 }, (_, index) => tile(`m${index}`)) };
  const board = async () => {
    site.reads += 1;
    await site.store();
    return { machines: site.machines, runs: [], questions: [], frozen: null } as Partial<Board> as Board;
  };
  const feed = createFeed({ board, now: clock.now }, clock);
  const open = (person: string) => {
    const got: Message[] = [];
    const close = feed(person, (event) => {
      const [kind, data = ""] = event.split("data: ");
      got.push(JSON.parse(kind === "" ? data : String(gunzipSync(Buffer.from(data, "base64")))));
    });
    onTestFinished(close);
    return { got, close };
  };
  return { clock, site, open };
}

test("the board is read once for all pages, and not at all while none is open", async () => {
  const { clock, open, site } = start();
  await clock.sleep(60_000);
  const pages = ["anna", "anna", "sam"].map(open);
  await clock.sleep(2500);
  for (const { close } of pages) await close();
  await clock.sleep(60_000);
  expect(site.reads).toBe(3);
  expect(pages[0]?.got.at(-1)).toEqual({ now: expect.any(Number), people: ["anna", "sam"] });
});

test("a page gets the whole board once, and then only what has changed", async () => {
  const { clock, open, site } = start();
  const { got } = open("anna");
  await clock.sleep(500);
  site.machines = site.machines.with(7, tile("m7", "Lost"));
  await clock.sleep(1000);
  expect(open("sam").got[0]?.board?.machines).toEqual(site.machines);
  site.machines = [tile("m1")];
  await clock.sleep(1000);
  expect(got.map(({ board, lists }) => board?.machines.length ?? lists)).toEqual([
    200,
    { machines: { changed: [tile("m7", "Lost")] } },
    { machines: { changed: [], order: ["m1"] } },
  ]);
});

test("while the store hangs, pages get the last board with its own time and the reason", async () => {
  const { clock, open, site } = start();
  const { got } = open("anna");
  await clock.sleep(500);
  const back = Promise.withResolvers<void>();
  site.store = () => back.promise;
  await clock.sleep(60_000);
  expect(open("sam").got[0]).toMatchObject({ board: got[0]?.board, now: got[0]?.now, stale: "no answer in 5s" });
  expect(site.reads).toBe(2);
  back.resolve();
  await clock.sleep(10_000);
  expect(got.at(-1)).not.toHaveProperty("stale");
});

test("a store that always answers late still shows its boards, as stale", async () => {
  const { clock, open, site } = start();
  site.store = () => clock.sleep(7000);
  const { got } = open("anna");
  await clock.sleep(20_000);
  expect(got.at(-1)).toMatchObject({ board: { machines: site.machines }, stale: "no answer in 5s" });
});

test("a page that was opened while the store failed gets the board when it is back", async () => {
  const { clock, open, site } = start();
  site.store = () => Promise.reject(new Error("not connected"));
  const { got } = open("anna");
  await clock.sleep(500);
  site.store = async () => {};
  await clock.sleep(1000);
  expect(got).toMatchObject([{ stale: expect.stringContaining("not connected") }, { board: { machines: site.machines } }]);
});
