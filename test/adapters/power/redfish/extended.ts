import type { Recording } from "#test/lab/redfish-replay.ts";
import { sample } from "#test/lab/redfish-samples.ts";

/** The ordinary sample with more resources, and more keys in its own, by their path below the root. The root's is empty. */
export function extended(more: Readonly<Record<string, object>>): Recording {
  const { resources } = sample();
  for (const [below, body] of Object.entries(more)) {
    const path = below === "" ? "/redfish/v1" : `/redfish/v1/${below}`;
    resources[path] = { ...resources[path], ...body };
  }
  return { resources };
}
