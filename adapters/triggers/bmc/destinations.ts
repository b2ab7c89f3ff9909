import { createHmac, timingSafeEqual } from "node:crypto";
import type { Subscription } from "../../power/port.ts";
import type { Secret } from "../../values.ts";

/** The URLs to which the BMCs of a site send events: `<url>/lightsout/<site>/<machine>/<token>`. */
export interface Destinations {
  /** All machines that have a BMC. */
  readonly machines: readonly string[];
  /** Contains the machine's token. `undefined` if the machine should have no subscription. */
  of(machine: string): string | undefined;
  /** The machine whose destination has this path. */
  senderOf(path: string): string | undefined;
  /** Sorts what a machine's BMC lists into the one subscription to keep, and this site's others. Those of anybody else are in neither. */
  sort(machine: string, all: readonly Subscription[]): { kept: Subscription | undefined; surplus: Subscription[] };
}

const form = /\/lightsout\/([a-z0-9-]+)\/([a-z0-9.-]+)\/([0-9a-f]*)$/;

/**
 * A token follows from the key, the machine and its BMC's address. So every worker knows it, and none is stored.
 *
 * @param bmcs the address of each machine's BMC
 * @param receiver absent if no machine should have a subscription
 */
export function createDestinations(
  site: string,
  bmcs: ReadonlyMap<string, string>,
  receiver: { readonly url: string; readonly key: Secret; readonly machines: ReadonlySet<string> } | undefined,
): Destinations {
  const tokenOf = (machine: string) => {
    if (!receiver?.machines.has(machine)) return undefined;
    const signed = [site, machine, bmcs.get(machine)].join(" ");
    return createHmac("sha256", receiver.key.reveal()).update(signed).digest("hex").slice(0, 32);
  };
  const of = (machine: string) => {
    const token = tokenOf(machine);
    return token && `${receiver?.url}/lightsout/${site}/${machine}/${token}`;
  };
  return {
    machines: [...bmcs.keys()],
    of,
    senderOf(path) {
      const [, , machine = "", given = ""] = form.exec(path) ?? [];
      const token = tokenOf(machine);
      return token?.length === given.length && timingSafeEqual(Buffer.from(token), Buffer.from(given)) ? machine : undefined;
    },
    sort(machine, all) {
      const isOwn = ({ destination }: Subscription) => {
        const [, whose, named = ""] = form.exec(destination) ?? [];
        // The machines of one chassis can share a BMC. Any other name is one that this machine had before.
        return whose === site && (named === machine || bmcs.get(named) !== bmcs.get(machine));
      };
      // Sorted, so that two workers keep the same one.
      const own = all.filter(isOwn).toSorted((one, other) => (one.id < other.id ? -1 : 1));
      const kept = own.find(({ active, destination }) => active && URL.parse(destination)?.href === (of(machine) ?? ""));
      return { kept, surplus: own.filter((one) => one !== kept) };
    },
  };
}

/** Removes tokens from a text of a BMC, which may repeat a destination. */
export const withoutTokens = (text: string): string => text.replace(/(\/lightsout\/[a-z0-9-]+\/[a-z0-9.-]+\/)[0-9a-f]+/g, "$1…");
