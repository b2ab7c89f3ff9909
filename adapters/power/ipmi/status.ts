/**
 * Why a BMC refused a session set-up. Never retry after `auth` automatically, because BMCs lock accounts. `privilege` is refused before the
 * BMC checks a password. With `mayBeSuite`, some BMCs mean that the cipher suite is disabled (FreeIPMI,
 * doc/freeipmi-bugs-issues-and-workarounds.txt).
 */
export type Refused = { readonly why: string; readonly mayBeSuite?: true } & (
  | { readonly failed: "suite" | "busy" | "protocol" }
  | { readonly failed: "auth" | "privilege"; readonly hint: string }
);

/** Hint for a refused privilege. */
export const morePrivilege = "Give the BMC user operator (to reset the BMC: administrator) privilege on the LAN channel";
const code = (status: number) => `status ${status.toString(16).toUpperCase().padStart(2, "0")}`;

/** Translates RMCP+ and RAKP status codes (IPMI 2.0 table 13-15). After 02 and 08, the BMC no longer knows the session id: start again. */
export function readStatus(status: number): Refused | { failed: "silent"; phase: "login" } {
  switch (status) {
    case 0x02:
    case 0x08:
      return { failed: "silent", phase: "login" };
    case 0x01:
    case 0x0b:
      return { failed: "busy", why: `all its session slots are taken (${code(status)})` };
    // 09 "invalid role" is how some BMCs refuse a cipher suite (Launchpad 2085137).
    case 0x04:
    case 0x05:
    case 0x06:
    case 0x07:
    case 0x09:
    case 0x10:
    case 0x11:
      return { failed: "suite", why: `it refuses the cipher suite (${code(status)})` };
    case 0x0a:
      return {
        failed: "privilege",
        why: `the user is not allowed this privilege (${code(status)})`,
        hint: morePrivilege,
        mayBeSuite: true,
      };
    case 0x0d:
      return {
        failed: "auth",
        why: `the user is unknown (${code(status)})`,
        hint: "Correct the BMC user name, or enable it for IPMI",
      };
    case 0x0f:
      return { failed: "auth", why: `the password is wrong (${code(status)})`, hint: "Correct the BMC password" };
    case 0x12:
      return { failed: "protocol", why: `it refuses a parameter of the session (${code(status)})`, mayBeSuite: true };
    default:
      return { failed: "protocol", why: `it refuses the session (${code(status)})` };
  }
}
