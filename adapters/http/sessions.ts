import { randomBytes } from "node:crypto";
import {
  type Clock,
  canonical,
  createRecords,
  dayMs,
  type EventStore,
  forEachConcurrently,
  hourMs,
  LightsoutError,
  minuteMs,
} from "#events";
import type { Role } from "../operator/port.ts";
import { type Caller, local, type Token } from "./auth.ts";
import { createIdentityLookup, type Identity, type People, type RoleMapping, withMappedGroups } from "./sign-on/identity.ts";
import { withHttpTimeout } from "./time.ts";
import { tokenDigest } from "./token.ts";

/** Whom a link or a session is for: a token, somebody in `people`, or the user of this host while there are no tokens. */
export interface Holder {
  readonly kind: "token" | "person" | "local";
  readonly name: string;
}

/** A browser that is logged in, or a link that nobody has opened. Times are ISO 8601. */
export interface SessionRow {
  readonly id: string;
  readonly is: "session" | "link";
  readonly name: string;
  readonly role: Role;
  readonly since: string;
  readonly expires: string;
  /** The address and the `User-Agent` at the login. Empty for a link. */
  readonly client: string;
  /** Set for a single sign-on. */
  readonly subject?: string;
}

/** A new session. Only its cookie holds the secret. */
export interface NewSession {
  readonly secret: string;
  readonly who: Caller;
}

/** The logins of browsers, which all workers share. */
export interface Sessions {
  /** Makes a code that logs one browser in, within ten minutes. The caller must know that only the holder gets it. */
  link(holder: Holder): Promise<{ readonly code: string; readonly role: Role; readonly expires: string }>;
  /** Exchanges a code for a session; `undefined` if it is unknown, used or too old. */
  redeem(code: string, client: string): Promise<NewSession | undefined>;
  open(holder: Holder, client: string): Promise<NewSession>;
  /** Opens a session for somebody whom the provider has identified; `undefined` if none of their groups has a role. */
  signOn(identity: Identity, client: string): Promise<NewSession | undefined>;
  /** Whose session this is, with the role that is configured now. Throws `LO_STORE_AWAY` if the store does not answer. */
  find(secret: string): Promise<Caller | undefined>;
  /** Oldest first. */
  list(): Promise<SessionRow[]>;
  revoke(id: string): Promise<void>;
  /** Deletes what is no longer valid, so that it stays invalid if a name returns to the configuration. */
  sweep(): Promise<void>;
}

/** The store, and who may log in. */
export interface SessionOptions {
  readonly store: Pick<EventStore, "kv" | "signer">;
  readonly clock: Clock;
  readonly tokens: readonly Token[];
  readonly people: People;
  readonly signOn?: RoleMapping | undefined;
}

/** A session or link in the store. Its key is the beginning of `digest`. */
type StoredSession = Pick<SessionRow, "is" | "name" | "since" | "expires" | "client"> & {
  readonly digest: string;
  /** Changes when the holder's token is replaced. */
  readonly credential: string;
  /** Set for a single sign-on. */
  readonly identity?: Identity;
  readonly signature?: string;
};

/** How long each is valid. A removal at the provider goes unnoticed until the sign-on ends. */
export const lifetimeMs = { link: 10 * minuteMs, session: 90 * dayMs, signOn: 12 * hourMs } as const;
/** If a holder has more sessions or links than this, the oldest are revoked, so that nobody can fill the store. */
const maxPerHolder = 100;
const timeoutMs = 5000;

const idOf = (digest: string) => digest.slice(0, 16);

/** Creates the sessions of one configuration. The store gets no secret and no role. */
export function createSessions({ clock, people, signOn, store: { kv, signer }, tokens }: SessionOptions): Sessions {
  const records = createRecords<StoredSession>(kv, "sessions");
  const personal = tokens.filter(({ program }) => !program);
  const holders = [
    ...personal.map(({ sha256, ...who }) => ({ kind: "token", credential: tokenDigest(`${who.name} ${sha256}`), who })),
    ...Object.entries(people).map(([name, { role }]) => ({ kind: "person", credential: `person ${name}`, who: { name, role } })),
    ...(tokens.length === 0 ? [{ kind: "local", credential: "local", who: local }] : []),
  ];
  const byCredential = new Map<string, Caller>(holders.map(({ credential, who }) => [credential, who]));
  const byIdentity = createIdentityLookup(signOn, people);
  const revoke = async (id: string) => void (await records.change(id, () => null));

  function configured({ kind, name }: Holder) {
    const found = holders.find((one) => one.kind === kind && one.who.name === name);
    if (found) return found;
    throw new LightsoutError("LO_UNKNOWN_PERSON", `${name} is not listed in people`, { hint: "Add the person to lightsout.yaml" });
  }

  function callerOf({ signature, ...kept }: StoredSession): (Caller & { readonly expires: number }) | undefined {
    const who = kept.identity ? byIdentity(kept.identity) : byCredential.get(kept.credential);
    // Other programs may be able to write into the store.
    if (!who || (signer && !signer.verify(canonical(kept), signature))) return undefined;
    const expires = Math.min(Date.parse(kept.expires), who.expires ?? Number.POSITIVE_INFINITY);
    return clock.now() < expires ? { ...who, expires, session: idOf(kept.digest) } : undefined;
  }

  const all = async () => (await records.all()).sort((one, other) => one.revision - other.revision);
  const remove = (ended: readonly { key: string }[]) => forEachConcurrently(ended, 10, ({ key }) => revoke(key));

  async function create(is: StoredSession["is"], credential: string, who: Caller, client: string, identity?: Identity) {
    const now = clock.now();
    const own = (await all()).filter(({ value }) => value?.credential === credential && value.is === is);
    await remove(own.filter(({ value }, index) => index <= own.length - maxPerHolder || Date.parse(value.expires) <= now));
    const secret = randomBytes(24).toString("base64url");
    const [since, expires] = [new Date(now).toISOString(), new Date(now + lifetimeMs[identity ? "signOn" : is]).toISOString()];
    const kept = { is, name: who.name, credential, digest: tokenDigest(secret), since, expires, client, ...(identity && { identity }) };
    await records.change(idOf(kept.digest), () => ({ ...kept, ...(signer && { signature: signer.sign(canonical(kept)) }) }));
    return { secret, expires, who: { ...who, session: idOf(kept.digest) } };
  }

  async function read(is: StoredSession["is"], secret: string) {
    const digest = tokenDigest(secret);
    const found = await withHttpTimeout(clock, timeoutMs, records.get(idOf(digest))).catch((cause: unknown) => {
      const hint = "Existing sessions stay valid. Try again when the store is available";
      throw new LightsoutError("LO_STORE_AWAY", "The login cannot be checked, because the store is not responding", { hint, cause });
    });
    const who = found?.value?.digest === digest && found.value.is === is ? callerOf(found.value) : undefined;
    return found && who && { ...found, who };
  }

  return {
    async link(holder) {
      const { credential, who } = configured(holder);
      const { expires, secret } = await create("link", credential, who, "");
      return { code: secret, role: who.role, expires };
    },
    async redeem(code, client) {
      const link = await read("link", code);
      if (!link || !(await kv.delete("sessions", idOf(link.value.digest), link.revision))) return undefined;
      return create("session", link.value.credential, link.who, client);
    },
    async open(holder, client) {
      const { credential, who } = configured(holder);
      return create("session", credential, who, client);
    },
    async signOn(identity, client) {
      const who = byIdentity(identity);
      if (!who || !signOn) return undefined;
      return create("session", `sign-on ${identity.issuer} ${identity.subject}`, who, client, withMappedGroups(identity, signOn));
    },
    find: async (secret) => (await read("session", secret))?.who,
    list: async () =>
      (await all()).flatMap(({ key: id, value }) => {
        const who = value && callerOf(value);
        if (!who) return [];
        const { client, identity, is, since } = value;
        return {
          id,
          is,
          name: who.name,
          role: who.role,
          since,
          expires: new Date(who.expires).toISOString(),
          client,
          ...(identity && { subject: identity.subject }),
        };
      }),
    revoke,
    sweep: async () => remove((await all()).filter(({ value }) => !value || !callerOf(value))),
  };
}
