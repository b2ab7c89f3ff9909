import { createInbox, type NatsConnection } from "@nats-io/transport-node";
import { connectVerified, type NatsAddress, WORKERS_INBOX } from "./dial.ts";
import type { Link } from "./link.ts";

/** The rights that the server gives to clients in the account of a store. */
export interface NatsRights {
  /** Whether this login may publish and subscribe to any subject. */
  readonly everything: boolean;
  /** Whether a client without a login may do the same in this account. */
  readonly anybody: boolean;
}

/** Finds out the rights by sending test messages that nobody else receives. Servers before 2.10 do not report a client's permissions. */
export async function probeRights({ nc }: Pick<Link, "nc">, { tls }: NatsAddress): Promise<NatsRights> {
  const everything = await arrives(nc, nc, createInbox("lightsout-doctor"));
  // Use the same server, because a cluster takes a moment to pass a message from one server to another.
  const address = { servers: nc.getServer(), ...(tls && { tls: tls.ca ? { ca: tls.ca } : {} }) };
  const anonymous = await connectVerified(address, {
    name: "lightsout-doctor, without a login",
    timeout: 5000,
    reconnect: false,
  }).catch(() => undefined);
  if (!anonymous) return { everything, anybody: false };
  try {
    return { everything, anybody: await arrives(anonymous, nc, createInbox(WORKERS_INBOX)) };
  } finally {
    await anonymous.close();
  }
}

/** Whether a message from one client reaches the other. The response to each flush comes after everything that was sent before it. */
async function arrives(from: NatsConnection, to: NatsConnection, subject: string): Promise<boolean> {
  let arrived = false;
  const subscription = to.subscribe(subject, {
    callback(error) {
      if (!error) arrived = true;
    },
  });
  await to.flush();
  from.publish(subject);
  await from.flush();
  await to.flush();
  if (!subscription.isClosed()) subscription.unsubscribe();
  return arrived;
}
