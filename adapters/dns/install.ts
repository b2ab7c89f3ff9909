import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { isIP } from "node:net";
import { promisify } from "node:util";
import { notFound, type OpenResolver } from "./resolver.ts";

type Callback = (error: unknown, address?: string | LookupAddress[], family?: number) => void;

const families: Readonly<Record<string, number>> = { 4: 4, 6: 6, IPv4: 4, IPv6: 6 };

/**
 * Makes every socket of this process resolve names through `resolver`, and returns a function that undoes this. It replaces `dns.lookup`,
 * because some libraries, such as the NATS client, accept no other lookup. Clients still connect by name, so TLS verifies the name.
 */
export function installResolver(resolver: Pick<OpenResolver, "resolve">): () => void {
  const original = dns.lookup;

  async function find(name: string, options: LookupOptions): Promise<[LookupAddress[]] | [string, number]> {
    const wanted = families[options.family ?? 0];
    const all = (await resolver.resolve(name)).map((address) => ({ address, family: isIP(address) }));
    const found = all.filter(({ family }) => family === (wanted ?? family));
    const [first] = found;
    if (!first) throw notFound(name);
    return options.all ? [found] : [first.address, first.family];
  }

  dns.lookup = new Proxy(original, {
    apply(target, self, given: unknown[]): unknown {
      const [name, options] = given;
      if (typeof name !== "string" || name === "" || isIP(name) > 0) return Reflect.apply(target, self, given);
      const callback = given.at(-1) as Callback;
      const asked = typeof options === "number" ? { family: options } : { ...(options as LookupOptions) };
      // Outside the promise, so that an error in the callback is not taken for a failed lookup.
      return void find(name, asked).then(
        (found) => process.nextTick(callback, null, ...found),
        (error: unknown) => process.nextTick(callback, error),
      );
    },
  });
  return () => {
    dns.lookup = original;
  };
}

/** The first address of a host, for a client that sends datagrams. Unlike `node:dns/promises`, it uses the installed resolver. */
export const lookupHost = (host: string): Promise<LookupAddress> => promisify(dns.lookup)(host);
