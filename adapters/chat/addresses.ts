import type { Sender } from "./port.ts";
import { chatError } from "./request.ts";

/** The address of a person. Throws if there is none. */
export function addressOf<Address>(addresses: ReadonlyMap<string, Address>, person: string): Address {
  const address = addresses.get(person);
  if (address === undefined) throw chatError(`${person} has no address on this service`, `Add one to people.${person}`);
  return address;
}

/** Returns a function that gives a person's client. It opens each at its first use, so a wrong address fails only for its own person. */
export function perPerson<Address, Client>(addresses: ReadonlyMap<string, Address>, open: (person: string, address: Address) => Client) {
  const clients = new Map<string, Client>();
  return (person: string): Client => {
    const client = clients.get(person) ?? open(person, addressOf(addresses, person));
    clients.set(person, client);
    return client;
  };
}

/**
 * Finds who has pressed or written. A user's own entry wins over that of the channel.
 *
 * @param seen `channel` is absent if the user does not count as its member
 */
export function senderOf(
  ids: ReadonlyMap<string, string>,
  { channel, name, user }: { readonly user: string; readonly name: string; readonly channel?: string | undefined },
): Sender {
  const owner = (id: string | undefined) => ids.keys().find((person) => ids.get(person) === id);
  const own = owner(user);
  if (own !== undefined) return { person: own, user };
  const shared = owner(channel);
  return shared === undefined ? { user } : { person: shared, member: name, user };
}
