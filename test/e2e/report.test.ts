import { expect, test } from "vitest";
import type { OutageReport } from "#adapters/operator/port.ts";
import { startNatsServer } from "#test/peers/nats-server.ts";
import { peerFor } from "#test/peers/peer.ts";
import { startScene } from "./lab.ts";

for (const kind of ["embedded", "NATS"]) {
  const options = { tags: kind === "NATS" ? ["peer"] : [] };
  test.concurrent(`on the ${kind} store, an outage survives a restart, and is in a backup`, options, async (context) => {
    const nats = kind === "NATS" ? await startNatsServer(peerFor(context, "nats-server")) : undefined;
    context.onTestFinished(() => nats?.close());
    const scene = await startScene(context, {
      change: (config) => Object.assign(config, { trust: "ask" }),
      ...(nats && { store: `nats://${nats.url}` }),
    });
    const outages = async () => (await scene.call<OutageReport>("GET", "/v1/report?machine=gpu")).outages;
    scene.host("gpu").faults.hang = true;
    const { start } = await scene.until("the outage is recorded", async () => (await outages())[0]);
    await scene.restart();
    await scene.decide(await scene.question("gpu"), true);
    await scene.until("the outage has ended", async () => (await outages())[0]?.end);

    expect(await outages()).toMatchObject([{ start, planned: false, podsFreedAt: expect.any(String), endedBy: { kind: "person" } }]);
    const backup = await (await fetch(`${scene.lightsout.url}/v1/store/backup`)).text();
    expect(backup).toContain('"outage.gpu.1"');
  });
}
