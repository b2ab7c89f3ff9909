import type { z } from "zod";
import type { Clock } from "#events";
import type { Chat } from "./port.ts";

/** All that Lightsout knows about a chat service. No other file knows a service by name. */
export interface ChatService<Address = unknown, Account = unknown> {
  /** Reads `people.<name>.<kind>`. */
  readonly address: z.ZodType<Address>;
  /** Reads `notify.<kind>`, such as the token of a bot. The key is needed unless this accepts `undefined`. */
  readonly account?: z.ZodType<Account>;
  /** The same text for the same address. Two people cannot share one, because the address decides who has answered. */
  identify?(address: Address): string;
  /** The URL of the server that gets the messages for an address. It may contain a secret. */
  url(address: Address, account: Account): string;
  /** Loads the client. Connects to nothing. */
  open(options: ChatOptions<Address, Account>): Promise<Chat>;
}

export interface ChatOptions<Address, Account = undefined> {
  readonly site: string;
  /** By the person's name. */
  readonly addresses: ReadonlyMap<string, Address>;
  readonly account: Account;
  readonly clock: Clock;
}

/** Describes a service. The types of its functions follow from its readers. */
export const chatService = <Address, Account = undefined>(service: ChatService<Address, Account>) => service;
