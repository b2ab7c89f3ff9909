// Somebody who uses single sign-on and is not in `people` may also hold a token under another name, so they cannot count as a second person.
// Events and journals store only a name. So such a name has a form that no key of `people` can have, and that form is a stored format.

/** The name of an unlisted person. `digest` is hexadecimal, and tells equal user names apart. */
export const unlistedName = (username: string, digest: string): string =>
  `sso:${username.replace(/[^\p{L}\p{N}._@-]+/gu, "_")}:${digest.slice(0, 12)}`;

export const isUnlisted = (name: string | undefined): boolean => /^sso:[^:]*:[0-9a-f]{12}$/.test(name ?? "");

/** The name of somebody who writes in a shared chat channel, which has one entry in `people` for all its members. */
export const channelMemberName = (channel: string, member: string, user: string | undefined): string => `${channel}/${member} (${user})`;

export const isChannelMember = (name: string): boolean => /^[^/]+\/.* \(.*\)$/s.test(name);
