import { createEmbeddedStore } from "#adapters/embedded/mod.ts";
import { agreeOnKey, type Clock, clearLeases, type EventStore, type RuntimeLog } from "#events";
import type { NatsAuth } from "./schema/store.ts";
import type { StoreConfig } from "./schema.ts";

/** Opens the configured store. An embedded store has only one owner, so any leases in it belong to dead processes and are deleted. */
export async function openStore(store: StoreConfig, site: string, clock: Clock, log?: Pick<RuntimeLog, "note">): Promise<EventStore> {
  if (store.kind === "embedded") {
    const opened = await createEmbeddedStore({ path: store.path, site, clock, note: (text) => log?.note("warn", text) });
    await clearLeases(opened);
    return opened;
  }
  // Only a site that uses NATS loads its client.
  const { createNatsStore } = await import("#adapters/nats/mod.ts");
  const opened = await createNatsStore({ ...natsAddress(store), site, replicas: store.replicas, clock });
  await agreeOnKey(opened).catch(async (error: unknown) => {
    await opened.close();
    throw error;
  });
  return opened;
}

/** The address, login and signing keys for the configured NATS servers. */
export function natsAddress({ servers, auth, eventKeys, tls }: Extract<StoreConfig, { kind: "nats" }>) {
  return {
    servers,
    ...(auth && { auth: login(auth) }),
    ...(eventKeys && { eventKeys: eventKeys.map((key) => key.reveal()) }),
    ...(tls && { tls }),
  };
}

function login(auth: NatsAuth) {
  switch (auth.kind) {
    case "token":
      return { token: auth.token.reveal() };
    case "password":
      return { user: auth.user, pass: auth.password.reveal() };
    case "nkey":
      return { nkeySeed: auth.nkey.reveal() };
    case "credentials":
      return { creds: auth.credentials.reveal() };
  }
}
