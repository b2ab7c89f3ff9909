// @module-tag peer

import { afterAll, beforeAll, describe } from "vitest";
import { storeContract } from "#test/contracts/store.ts";
import type { NatsServer } from "./nats-server.ts";
import { startNatsServer } from "./nats-server.ts";
import { storesOn } from "./nats-stores.ts";
import { natsServers } from "./peer.ts";

for (const [name, program] of Object.entries(natsServers())) {
  describe.skipIf(!program)(`against ${name}`, () => {
    let server: NatsServer;
    beforeAll(async () => {
      server = await startNatsServer(program ?? "");
    });
    afterAll(() => server.close());

    storeContract(
      "nats",
      storesOn(() => ({ servers: server.url })),
    );
  });
}
