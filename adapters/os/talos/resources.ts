import { setImmediate as yieldToOthers } from "node:timers/promises";
import { Code, ConnectError } from "@connectrpc/connect";
import type { Ask, Call } from "./client.ts";
import { answerOf } from "./failures.ts";
import { State } from "./gen/cosi_pb.ts";
import { parseSpec, type Spec } from "./spec.ts";

/** A resource type. The server knows it only by its canonical name. `id` is for types that have a single resource with a fixed id. */
export interface Kind {
  readonly namespace: string;
  readonly type: string;
  readonly id?: string;
}

/** One resource; `undefined` when there is none with this id. */
export const getResource = (ask: Ask, kind: Required<Kind>, call: Call): Promise<Spec | undefined> =>
  getOne(ask, kind, call, (yaml) => specOf(kind.type, yaml));

/** The spec of one resource as the machine wrote it; `undefined` when there is none with this id. */
export const getText = (ask: Ask, kind: Required<Kind>, call: Call): Promise<string | undefined> => getOne(ask, kind, call, (yaml) => yaml);

async function getOne<T>(ask: Ask, kind: Required<Kind>, call: Call, read: (yaml: string) => T): Promise<T | undefined> {
  try {
    return await ask(State, call, async (state, options) => {
      const { resource } = await state.get({ namespace: kind.namespace, type: kind.type, id: kind.id }, options);
      return read(resource?.spec?.yamlSpec ?? "");
    });
  } catch (error) {
    if (answerOf(error)?.code === Code.NotFound) return undefined;
    throw error;
  }
}

/** Limits for one list: resources, and characters of all their specs. A machine with a hundred disks has some hundreds of volumes. */
const most = { resources: 5000, characters: 2 * 1024 * 1024 };

/** All resources of a type, in the machine's order, except those that `skips` leaves unparsed. Throws if the list exceeds the limits. */
export async function listResources(
  ask: Ask,
  kind: Kind,
  call: Call,
  skips?: (yaml: string) => boolean,
): Promise<{ readonly id: string; readonly spec: Spec }[]> {
  return await ask(State, call, async (state, options) => {
    const found: { id: string; spec: Spec }[] = [];
    let characters = 0;
    for await (const { resource } of state.list({ namespace: kind.namespace, type: kind.type }, options)) {
      const yaml = resource?.spec?.yamlSpec ?? "";
      if (skips?.(yaml)) continue;
      characters += yaml.length;
      if (found.length === most.resources || characters > most.characters) {
        const read = `Lightsout reads at most ${most.resources} with ${most.characters} characters`;
        throw new ConnectError(
          `the list of ${kind.type} has at least ${found.length} resources with ${characters} characters, and ${read}`,
          Code.Internal,
        );
      }
      found.push({ id: resource?.metadata?.id ?? "", spec: specOf(kind.type, yaml) });
      // Many small resources arrive in one chunk, and parsing YAML is slow, so other work gets a turn after each one.
      await yieldToOthers();
    }
    return found;
  });
}

function specOf(type: string, yaml: string): Spec {
  const spec = parseSpec(yaml);
  if (!spec) throw new ConnectError(`the spec of a ${type} is not a YAML object`, Code.Internal);
  return spec;
}
