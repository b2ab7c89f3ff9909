import dns from "node:dns";
import { isIP } from "node:net";
import { promisify } from "node:util";
import { type Clock, dayMs, raceAbort, withinOr } from "#events";
import type { Resolver } from "./port.ts";
import { readServers } from "./servers.ts";

/** The last addresses by name, each with the day on which the name was last needed, counted from the epoch. */
export type SavedAddresses = Readonly<Record<string, { readonly addresses: readonly string[]; readonly day: number }>>;

export interface ResolverOptions {
  readonly clock: Clock;
  /** Default: addresses are not saved. */
  readonly saved?: { read(): SavedAddresses | undefined; write(value: SavedAddresses): boolean };
  /** Default: the operating system's lookup, which also knows /etc/hosts, search domains and mDNS. */
  readonly lookup?: (name: string) => Promise<readonly string[]>;
  readonly servers?: Resolver["servers"];
}

/** The port, and what clients need to connect. */
export interface OpenResolver extends Resolver {
  /** The current addresses of a name. If DNS fails or is slow, returns the last ones. Rejects only if there are none. */
  resolve(name: string): Promise<readonly string[]>;
  /** Saves the addresses, and drops the lookups that have not started. */
  close(): void;
}

interface CachedLookup {
  addresses: readonly string[];
  day: number;
  error?: NodeJS.ErrnoException | undefined;
}

/** How long a connection waits for DNS if it could use the last address. */
const slowMs = 500;
/** The system's usual timeout for one DNS server. */
const timeoutMs = 5000;
const refreshMs = 15_000;
const keepDays = 30;

// Taken before `installResolver` replaces it.
const systemLookup = promisify(dns.lookup);
/** As in `net.connect`, an address family that this host cannot use is left out. */
const askSystem = async (name: string): Promise<string[]> =>
  (await systemLookup(name, { all: true, hints: dns.ADDRCONFIG })).map(({ address }) => address);

/**
 * Creates a resolver. The system's lookup cannot be cancelled, and occupies a thread of the pool that also serves files and crypto. So at
 * most two run at a time: one for the first lookup of a name that a client waits for, and one for all others.
 */
export function createResolver({ clock, lookup = askSystem, saved, servers = readServers }: ResolverOptions): OpenResolver {
  const entries = new Map<string, CachedLookup>(Object.entries(saved?.read() ?? {}).map(([name, entry]) => [name, { ...entry }]));
  const lanes = { first: createLane(clock), repeated: createLane(clock) };
  const today = (): number => Math.floor(clock.now() / dayMs);
  let isChanged = false;

  function entryOf(name: string): CachedLookup {
    const entry = entries.get(name) ?? { addresses: [], day: today() };
    entries.set(name, entry);
    isChanged ||= entry.day !== today();
    entry.day = today();
    return entry;
  }

  async function ask(name: string, entry: CachedLookup): Promise<void> {
    try {
      const addresses = await lookup(name);
      // DNS servers rotate the order.
      isChanged ||= addresses.toSorted().join() !== entry.addresses.toSorted().join();
      entry.addresses = addresses;
      entry.error = undefined;
    } catch (error) {
      entry.error = error as NodeJS.ErrnoException;
    }
  }

  const askAgain = (name: string, entry: CachedLookup): Promise<void> => lanes.repeated.add(name, () => ask(name, entry));

  function save(): boolean {
    if (!isChanged || !saved) return true;
    for (const [name, { day }] of entries) if (today() - day > keepDays) entries.delete(name);
    const resolved = [...entries].filter(([, { addresses }]) => addresses.length > 0);
    isChanged = !saved.write(Object.fromEntries(resolved.map(([name, { addresses, day }]) => [name, { addresses, day }])));
    return !isChanged;
  }

  return {
    servers,
    save,
    async resolve(host) {
      const name = host.toLowerCase();
      const entry = entryOf(name);
      if (entry.addresses.length > 0) {
        // "No such name" counts as a failure too: that is a public server's answer when the one for local names is down.
        const asked = askAgain(name, entry);
        if (lanes.repeated.delayMs() < slowMs) await withinOr(clock, slowMs, asked, undefined);
      } else if (!entry.error) await lanes.first.add(name, () => ask(name, entry));
      else await withinOr(clock, refreshMs, askAgain(name, entry), undefined);
      if (entry.addresses.length > 0) return entry.addresses;
      throw entry.error ?? notFound(name);
    },
    async refresh(hosts, signal) {
      const names = hosts.filter((host) => isIP(host) === 0);
      const asked = Promise.all(names.map((name) => askAgain(name, entryOf(name))));
      const stopped = signal ? raceAbort(asked, signal).catch(() => undefined) : asked;
      await withinOr(clock, refreshMs, stopped, undefined);
    },
    known: (host) => (isIP(host) > 0 ? [host] : (entries.get(host)?.addresses ?? [])),
    failureOf(name) {
      const error = entries.get(name)?.error;
      if (error) return error.code ?? "EAI_FAIL";
      return lanes.repeated.has(name) && lanes.repeated.delayMs() >= timeoutMs ? "ETIMEOUT" : undefined;
    },
    close() {
      for (const lane of Object.values(lanes)) lane.clear();
      save();
    },
  };
}

/** The error of Node's own lookup for a name without an address. */
export const notFound = (hostname: string): NodeJS.ErrnoException =>
  Object.assign(new Error(`getaddrinfo ENOTFOUND ${hostname}`), { code: "ENOTFOUND", syscall: "getaddrinfo", hostname });

/** Runs lookups one at a time. */
interface Lane {
  /** Resolves when `work` has ended. A name that is in the lane already shares that lookup. */
  add(name: string, work: () => Promise<void>): Promise<void>;
  has(name: string): boolean;
  /** How long the current lookup or the one before it has taken, whichever is longer. */
  delayMs(): number;
  clear(): void;
}

function createLane(clock: Clock): Lane {
  const jobs = new Map<string, PromiseWithResolvers<void> & { readonly work: () => Promise<void> }>();
  let startedAt: number | undefined;
  let lastMs = 0;
  const currentMs = (): number => (startedAt === undefined ? 0 : clock.mono() - startedAt);

  async function run(): Promise<void> {
    // The iterator of a map also visits the entries that are added meanwhile.
    for (const [name, { resolve, work }] of jobs) {
      startedAt = clock.mono();
      await work();
      lastMs = currentMs();
      jobs.delete(name);
      resolve();
    }
    startedAt = undefined;
  }

  return {
    add(name, work) {
      const job = jobs.get(name) ?? { ...Promise.withResolvers<void>(), work };
      jobs.set(name, job);
      if (startedAt === undefined) void run();
      return job.promise;
    },
    has: (name) => jobs.has(name),
    delayMs: () => Math.max(lastMs, currentMs()),
    clear() {
      for (const { resolve } of jobs.values()) resolve();
      jobs.clear();
    },
  };
}
