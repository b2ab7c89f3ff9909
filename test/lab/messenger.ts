import type { WebService } from "./web-service.ts";

/** A message as a person sees it. */
export interface Seen {
  /** Whatever the service would turn into formatting, a mention or a command is replaced by `‹markup›`. */
  readonly text: string;
  readonly silent: boolean;
  readonly buttons: readonly { readonly label: string; readonly nonce?: string | undefined }[];
}

/** Who does something, and where. Without `channel`, in the user's direct chat with the bot. */
export interface Actor {
  readonly user: string;
  readonly channel?: string;
}

/** A simulated service with users and channels. The name of a user is `name-<id>`. */
export interface LabMessenger extends WebService {
  /** The bot's messages, by their id. `to` is a user or a channel. */
  readonly messages: Map<string, Seen & { readonly to: string }>;
  /** What the bot has replied to presses and commands. */
  readonly replies: readonly string[];
  /** The ids of the presses and commands that the bot has acknowledged. */
  readonly acknowledged: ReadonlySet<string>;
  /** @param more replaces fields of the event */
  press(by: Actor, nonce: string, more?: object): void;
  /** Writes a command with the service's prefix. */
  write(by: Actor, text: string, more?: object): void;
}

/** What every simulated messenger records. */
export const createRecords = () => ({
  messages: new Map() as LabMessenger["messages"],
  replies: [] as string[],
  acknowledged: new Set<string>(),
});
