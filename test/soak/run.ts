import { Command, Option } from "commander";
import { peer } from "#test/peers/peer.ts";
import { whole } from "#test/whole.ts";

/**
 * `npm run soak -- --minutes M --seed N --store embedded|nats`: one worker on the embedded store, or three on NATS, each a process of its own, under
 * seeded work for so long. Ends with one JSON line: how memory, descriptors, the store and latency go for an hour, what grows, and what is left
 * in the world. Exit code 0 when nothing grows and nothing is left. Less than ten minutes are too short to judge what grows.
 */
const shortest = 10;
const nats = peer("nats-server");
const { minutes, seed, store } = new Command("soak")
  .option("--minutes <number>", "how long", whole(1), 60)
  .option("--seed <number>", "makes the same work again", whole(0), Date.now() % 1_000_000_000)
  .addOption(new Option("--store <name>", "where events are kept").choices(["embedded", ...(nats ? ["nats"] : [])]).default("embedded"))
  .parse()
  .opts<{ minutes: number; seed: number; store: "embedded" | "nats" }>();
const say = (line: string) => process.stdout.write(`${line}\n`);

// Loaded late, so that a wrong argument is refused at once.
const { openPlace } = await import("#test/chaos/site.ts");
const { soak } = await import("./soak.ts");

say(`${store}: ${minutes} minutes, seed ${seed}`);
const place = await openPlace(store, { nats: nats ?? "", newNats: "" });
try {
  const { events, left, trends } = await soak(place, { workers: store === "embedded" ? 1 : 3, minutes, seed, say });
  const growing = Object.entries(trends).flatMap(([name, { flat }]) => (flat ? [] : [name]));
  const perHour = Object.fromEntries(Object.entries(trends).map(([name, trend]) => [name, Math.round(trend.perHour)]));
  const ok = left.length === 0 && (growing.length === 0 || minutes < shortest);
  say(JSON.stringify({ ok, store, minutes, events, perHour, growing, left }));
  process.exitCode = ok ? 0 : 1;
} finally {
  await place.close();
}
process.exit();
