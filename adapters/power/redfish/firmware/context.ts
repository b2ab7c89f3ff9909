import type { Clock, Permit } from "#events";
import type { Fields } from "../../fields.ts";
import type { Client } from "../client.ts";
import type { Service } from "../discovery.ts";
import { statusOfError } from "../reply.ts";

/** What one call of the firmware port works with. */
export interface Reading {
  readonly client: Client;
  readonly service: Service;
  readonly system: Fields;
  readonly signal: AbortSignal | undefined;
}

/** The permit is admitted, and the identity is checked. */
export interface Acting extends Reading {
  readonly permit: Permit;
  readonly clock: Clock;
}

/** An empty object if the resource does not exist. Any other failure is thrown: a denied read does not mean that nothing is pending. */
export async function readIfThere({ client, signal }: Reading, path: string | undefined): Promise<Fields> {
  if (path === undefined) return {};
  try {
    return (await client.get(path, signal)).body;
  } catch (error) {
    if (statusOfError(error) === 404) return {};
    throw error;
  }
}
