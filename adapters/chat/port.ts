import type { AttentionEntry, ChatCommand, Stop } from "#events";

/**
 * One service through which people are told and can answer. It knows people by their names in `people:`; their addresses never leave it.
 * Every failure is a `LightsoutError` whose text has no secret.
 */
export interface Chat {
  /** The service's key in `lightsout.yaml`, such as `telegram`. */
  readonly kind: string;
  /** Who has an address on this service. */
  readonly people: readonly string[];
  /** The service pages whoever is on call, and goes on to the next person by itself. It gets no digest and no buttons with a nonce. */
  readonly pages?: true;
  /** The service has no silent messages. */
  readonly alwaysSounds?: true;
  /** The service forgets an open message unless `edit` repeats it within this time. */
  readonly repeatMs?: number;
  /** Sends a new message, and returns a reference for `edit`. The reference is stored, so it has no secret. */
  send(person: string, message: Message, signal: AbortSignal): Promise<string>;
  /** Replaces a message without a sound. Returns false if that is no longer possible, for example because somebody has deleted it. */
  edit(person: string, reference: string, message: Message, signal: AbortSignal): Promise<boolean>;
  /** Checks a person's address and the login as far as that is possible without a message, and says what it has found. */
  check?(person: string, signal: AbortSignal): Promise<string>;
  /** Passes on what people press and write, and connects again after a failure, until it is stopped. Only one worker listens at a time. */
  listen?(inbox: Inbox): Stop;
}

/** All texts are plain, and may come from devices or pods. The service escapes them. */
export interface Message {
  /** The same for each attempt and each edit of a message, and for no other message: 24 letters and digits. */
  readonly id: string;
  /** `urgent` rings at night, `news` makes no sound. */
  readonly severity: AttentionEntry["severity"];
  /** The cause has ended. */
  readonly over: boolean;
  /** What happened and what is asked. With `lines`, at most `longestText` characters. */
  readonly text: string;
  readonly lines: readonly string[];
  readonly machines: readonly string[];
  /** At most five, the most important first. A service that shows fewer leaves out the last. */
  readonly buttons: readonly Button[];
  /** The manual step and the commands that `lines` shows, as data. */
  readonly advice?: AttentionEntry["advice"];
  /** The command that explains the problem. `lines` has it too, if there is room. */
  readonly help?: string;
  /** The dashboard's page about the matter. */
  readonly url?: string | undefined;
}

/** How many characters a message or a reply has at most. Every service shows that many without truncating. */
export const longestText = 1200;

export type Button =
  /** `nonce` has at most 60 letters, digits, `-`, `_` and `.`. */
  | {
      readonly label: string;
      readonly does: "approve" | "refuse" | "hold" | "freeze" | "acknowledge" | "cold-start";
      readonly nonce: string;
    }
  | { readonly label: string; readonly does: "open"; readonly url: string };

/** Who pressed or wrote, by the id that the service vouches for. */
export interface Sender {
  /** The entry of `people:` with this user's id, or else with this channel or topic. Absent for a stranger. */
  readonly person?: string | undefined;
  /** Set if `person` is a channel: the name of its member. */
  readonly member?: string | undefined;
  /** The user's id on the service. Absent for a topic: everybody who knows a topic can write to it. */
  readonly user?: string | undefined;
}

/** Takes what people send. No call rejects; each returns the reply for the sender. */
export interface Inbox {
  /** The commands of the site's functions, for the service's menu. */
  readonly ownCommands?: readonly MenuItem[];
  press(from: Sender, nonce: string): Promise<string>;
  /**
   * @param written `text` is such as `hold gpu-1 2h new fan`, without the service's prefix. `id` stays the same if the service delivers the
   * text again. `ageMs` is how long it waited at the service, if that is known.
   */
  command(from: Sender, written: { readonly text: string; readonly id: string; readonly ageMs?: number | undefined }): Promise<string>;
  /** Says why the service cannot be listened to, or with `undefined` that it can again. */
  trouble(why: string | undefined): void;
}

/** The commands that people can write, for help and for the menus of services. */
export const commands = {
  status: { takes: "", does: "Show the site's status and open problems" },
  machines: { takes: "[pool]", does: "List machines by state" },
  why: { takes: "<machine>", does: "Explain what happened to a machine" },
  runs: { takes: "[machine]", does: "List recent runs" },
  wake: { takes: "<machine> [2h]", does: "Wake a sleeping machine" },
  sleep: { takes: "<machine>", does: "Put an empty machine to sleep" },
  hold: { takes: "<machine> [2h] [reason]", does: "Keep Lightsout from acting on a machine" },
  release: { takes: "<machine>", does: "End a hold or a quarantine" },
  freeze: { takes: "[reason]", does: "Stop all actions on all machines" },
  "cold-start": { takes: "[reason]", does: "Start the machines after a power failure" },
  recover: { takes: "<machine> [now]", does: "Plan a recovery, then start it" },
  attest: { takes: "<machine> off [reason]", does: "Confirm that it is unplugged" },
  capacity: { takes: "[pool]", does: "Show GPU use and sleeping machines" },
  scale: { takes: "<pool> <+1 or total> [2h]", does: "Request awake machines" },
  power: { takes: "<action: on|off|cycle> <machine> [now]", does: "Switch a machine's power" },
} as const;

/** Menus are limited, so these come last. Otherwise they could displace a command that a site already uses. */
const lastInMenus: readonly string[] = ["recover", "attest", "capacity", "scale", "power"];

/** Built-in commands that are newer than sites' own commands. A site's command with such a name replaces the built-in one. */
export const replaceableCommands: readonly string[] = ["cold-start", ...lastInMenus];

/** The built-in commands that none of the site's own replaces. */
export const builtinCommands = (own: readonly Pick<ChatCommand, "name">[]): (keyof typeof commands)[] =>
  (Object.keys(commands) as (keyof typeof commands)[]).filter((name) => !own.some((command) => command.name === name));

/** A command in the menu of a service. */
export type MenuItem = Pick<ChatCommand, "name" | "takes" | "does">;

/** The built-in commands and the site's own, up to the number that a service accepts. */
export function menuItems(own: readonly MenuItem[], max: number): MenuItem[] {
  const builtin = builtinCommands(own).map((name) => ({ name, ...commands[name] }));
  const { first = [], last = [] } = Object.groupBy(builtin, ({ name }) => (lastInMenus.includes(name) ? "last" : "first"));
  return [...first, ...own, ...last].slice(0, max);
}
