// @module-tag peer

import { randomUUID } from "node:crypto";
import { describe, expect, onTestFinished, test } from "vitest";
import { keepInventory, lastInventory } from "#config/last-inventory.ts";
import { Secret } from "#config/schema/secret.ts";
import { openStore } from "#config/wire/stores.ts";
import { createSigner, systemClock } from "#events";
import { startNatsServer } from "./nats-server.ts";
import { peer } from "./peer.ts";

const program = peer("nats-server");

describe.skipIf(!program)("the last inventory, stored on NATS", () => {
  test("is complete at the next start, whatever its size, and only workers can change it", async () => {
    const server = await startNatsServer(program ?? "", "authorization { users: [{ user: worker, password: w0rker }] }");
    onTestFinished(() => server.close());
    const auth = { kind: "password", user: "worker", password: new Secret("w0rker") } as const;
    const open = async () => {
      const store = await openStore({ kind: "nats", servers: [`nats://${server.url}`], replicas: 1, auth }, "hall", systemClock);
      onTestFinished(() => store.close());
      return store;
    };
    const hall = (count: number) => ({
      machines: Array.from({ length: count }, (_, index) => ({ name: `gpu-${index}`, uuid: randomUUID(), serial: randomUUID() })),
      pools: { gpu: { trust: "ask" } },
    });
    const [one, other] = [await open(), await open()];
    expect(await lastInventory(one)).toBeUndefined();
    const large = hall(20_000);
    await keepInventory(one, { id: "large", written: large });
    expect(await lastInventory(other)).toEqual(large);
    const small = hall(3);
    await keepInventory(other, { id: "small", written: small });
    expect(await lastInventory(one)).toEqual(small);
    // Nothing is left of the one before.
    expect(await one.kv.list("inventory")).toHaveLength(2);

    const { signer: _, ...forger } = one;
    await keepInventory({ ...forger, signer: createSigner("hall", ["another secret"]) }, { id: "forged", written: hall(2) });
    expect(await lastInventory(other)).toBeUndefined();
  });
});
