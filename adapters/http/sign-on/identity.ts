import { unlistedName } from "#events";
import type { Role } from "../../operator/port.ts";
import type { Caller } from "../auth.ts";
import { tokenDigest } from "../token.ts";
import type { SignOnSettings } from "./settings.ts";

/** A person as the provider describes them. Only issuer and subject identify them. */
export type Identity = {
  readonly issuer: string;
  readonly subject: string;
  /** Only for display: many providers let users change it. */
  readonly username: string;
  readonly groups: readonly string[];
};

export type RoleMapping = Pick<SignOnSettings, "issuer" | "roles">;
export type People = Readonly<Record<string, { readonly role: Role; readonly subject?: string | undefined }>>;

const highestFirst: readonly Role[] = ["admin", "operator", "viewer"];

/** Drops the groups that give no role. A person can be in thousands. */
export function withMappedGroups(identity: Identity, { roles }: RoleMapping): Identity {
  const mapped = new Set(Object.values(roles).flat());
  return { ...identity, groups: [...mapped.intersection(new Set(identity.groups))] };
}

/** Returns a function that gives an identity its name and role in this configuration, or `undefined` if it has no access. */
export function createIdentityLookup(mapping: RoleMapping | undefined, people: People): (identity: Identity) => Caller | undefined {
  const names = new Map(Object.entries(people).flatMap(([name, { subject }]) => (subject === undefined ? [] : [[subject, name] as const])));
  return ({ groups, issuer, subject, username }) => {
    if (!mapping || issuer !== mapping.issuer) return undefined;
    const role = highestFirst.find((one) => mapping.roles[one].some((group) => groups.includes(group)));
    return role && { role, name: names.get(subject) ?? unlistedName(username, tokenDigest(`${issuer} ${subject}`)) };
  };
}
