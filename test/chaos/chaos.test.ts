import { type TestContext, test } from "vitest";
import { peerFor } from "#test/peers/peer.ts";
import { stormOn } from "./storm.ts";

const title = "workers are killed, stopped and given other clocks at random, and nothing is lost, doubled or stuck";

/** A short round of what `npm run chaos` does a thousand times. */
async function storm({ expect }: TestContext, store, programs) {
  const said: string[] = [];
  const figures = await stormOn(store, programs, { rounds: 5, seed: 11, mix: "quick", say: (line) => said.push(line) });
  expect(figures, said.join("\n")).toMatchObject({ rounds: 5, lost: 0, doubled: 0, stuck: 0 });
}

test.concurrent(`${title}; store: embedded`, (context) => storm(context, "embedded", { nats: "", newNats: "" }));

test.concurrent(`${title}; store: NATS`, { tags: "peer" }, async (context) => {
  const newNats = process.env.NATS_SERVER_NEW;
  // Workers on one NATS server are killed in test/e2e/crash.test.ts too. So that store runs here only if a cluster of three cannot.
  if (newNats) await storm(context, "cluster", { nats: "", newNats });
  else await storm(context, "nats", { nats: peerFor(context, "nats-server"), newNats: "" });
});
