import { test } from "vitest";
import { peer } from "#test/peers/peer.ts";
import { stormOn } from "./storm.ts";

const programs = { nats: peer("nats-server") ?? "", newNats: process.env.NATS_SERVER_NEW ?? "" };
/** Workers on one NATS server are killed in test/e2e/crash.test.ts too. So that store runs here only if a cluster of three cannot. */
const nats = programs.newNats === "" ? "nats" : "cluster";

/** A short round of what `npm run chaos` does a thousand times. */
for (const store of ["embedded", nats] as const) {
  test.concurrent(`workers are killed, stopped and given other clocks at random, and nothing is lost, doubled or stuck; store: ${store}`, {
    tags: store === "embedded" ? [] : ["peer"],
  }, async ({ expect, skip }) => {
    skip(store === "nats" && programs.nats === "");
    const said: string[] = [];
    const figures = await stormOn(store, programs, { rounds: 5, seed: 11, mix: "quick", say: (line) => said.push(line) });
    expect(figures, said.join("\n")).toMatchObject({ rounds: 5, lost: 0, doubled: 0, stuck: 0 });
  });
}
