import type { Chat } from "#adapters/chat/port.ts";
import { services } from "#adapters/chat/services.ts";
import { systemClock } from "#events";
import type { Config } from "../schema/schema.ts";

/** The services on which somebody has an address. Connects to none. */
export function openChats({ notify, people, site }: Config): Promise<Chat[]> {
  const opening = Object.entries(services).flatMap(([kind, service]) => {
    const written = Object.entries(people).map(([name, person]) => [name, person.addresses[kind]] as const);
    const addresses = new Map(written.filter(([, address]) => address !== undefined));
    return addresses.size === 0 ? [] : service.open({ site, addresses, account: notify.accounts[kind], clock: systemClock });
  });
  return Promise.all(opening);
}
