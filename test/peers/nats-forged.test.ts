// @module-tag peer

import { hostname } from "node:os";
import { connect } from "@nats-io/transport-node";
import { describe, test } from "vitest";
import type { DeadLetter } from "#adapters/operator/port.ts";
import { backInService, recovered, startScene, untouched } from "#test/e2e/lab.ts";
import { startNatsServer } from "./nats-server.ts";
import { peer } from "./peer.ts";

const program = peer("nats-server");

describe.skipIf(!program)("another program with all permissions on the NATS account", () => {
  test("cannot approve for a person: the run keeps waiting, the machine is not touched, and a person is informed", async (context) => {
    const { expect } = context;
    const server = await startNatsServer(
      program ?? "",
      "authorization { users: [{ user: worker, password: w0rker }, { user: monitoring, password: m0nitoring }] }",
    );
    context.onTestFinished(() => server.close());
    const scene = await startScene(context, {
      store: `{ nats: { servers: ["nats://${server.url}"], auth: { user: worker, password: "\${env:NATS_PASSWORD}" } } }`,
      env: { NATS_PASSWORD: "w0rker" },
      change: (config) => Object.assign(config, { trust: "ask" }),
    });
    const other = await connect({ servers: server.url, user: "monitoring", pass: "m0nitoring" });
    context.onTestFinished(() => other.close());
    const forge = async (type: string, subject: string, data: object) => {
      const event = {
        specversion: "1.0",
        id: `forged ${type}`,
        source: "lightsout/http",
        type,
        subject,
        lsversion: 1,
        lsactor: "the-admin",
      };
      const at = `lightsout.${scene.config.site}.evt.op.${type}.${subject}`;
      // JetStream answers that it is stored.
      await other.request(at, JSON.stringify({ ...event, datacontenttype: "application/json", data }), { timeout: 60_000 });
    };

    scene.host("gpu").faults.hang = true;
    const question = await scene.question("gpu");
    const { digest, nonce, run, step } = question;
    await forge("approval-decided", run, { run, step, nonce, digest, approve: true });
    await forge("power-cycle", "gpu", { machine: "gpu", hard: true, confirm: "gpu" });
    const letters = await scene.until("two dead letters", async () => {
      const { dead } = await scene.call<{ dead: DeadLetter[] }>("GET", "/v1/dead");
      return dead.length === 2 && dead.map(({ reason }) => reason);
    });
    const told = "claimed to be from the-admin, has no valid signature";
    expect(letters.toSorted()).toEqual([
      expect.stringContaining(`approval-decided for ${run}, ${told}`),
      expect.stringContaining(`power-cycle for gpu, ${told}`),
    ]);
    expect(scene.told).toContainEqual(expect.stringMatching(`^warn .*${told}`));
    await scene.sleep(60_000);
    expect((await scene.question("gpu")).nonce).toBe(nonce);
    expect(scene.counts("gpu")).toEqual(untouched);
    expect(await scene.run("gpu", "power-cycle")).toBeUndefined();

    await scene.decide(question, true);
    expect(await recovered(scene, "gpu")).toEqual(backInService);
    const decided = (await scene.run("gpu"))?.journal.filter((entry) => entry.is === "decided");
    expect(decided).toMatchObject([{ who: "local", door: `http@${hostname()}` }]);
  });
});
