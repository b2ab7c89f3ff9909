import { readdirSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { z } from "zod";
import { isSameJson, oneAtATimeByKey } from "#events";
import { isAbsent } from "../files/error.ts";
import { readBytes, readTextSync } from "../files/read.ts";
import { writePrivate } from "../private-file.ts";
import type { FollowedFiles } from "./configs.ts";
import { copyIdOf, type Followed } from "./port.ts";

const copy = z.object({ id: z.string().regex(/^[\da-f]{16}$/), savedAt: z.number(), confirmedAt: z.number(), bootId: z.string() });
const system = z.object({
  version: z.string(),
  schematic: z.string().nullable(),
  kubernetes: z.record(z.string(), z.string()),
  readFrom: z.string().exactOptional(),
});
const index = z.object({ system: system.exactOptional(), latest: copy.exactOptional(), booted: copy.exactOptional() });

const indexIn = (folder: string): string => join(folder, "index.json");
const copyIn = (folder: string, id: string): string => join(folder, `${id}.yaml`);

/**
 * Keeps each machine's copies in a private folder, and never in the store, because they contain the cluster's keys. A copy is named by its
 * hash, and is written before the index that refers to it, so a crash leaves either the old or the new state.
 *
 * @param folders by machine
 */
export function createFollowed(folders: ReadonlyMap<string, string>): FollowedFiles {
  const known = new Map<string, Followed>();
  const writes = oneAtATimeByKey();
  const of = (machine: string): Followed => {
    const folder = folders.get(machine);
    if (folder === undefined) return {};
    const followed = known.get(machine) ?? readIndex(folder);
    known.set(machine, followed);
    return followed;
  };
  /** The controller and a rebuild may write at the same time. */
  const inTurn = async (machine: string, write: (folder: string) => Promise<void>): Promise<void> => {
    const folder = folders.get(machine);
    if (folder !== undefined) await writes(machine, () => write(folder));
  };
  const writeIndex = async (machine: string, folder: string, followed: Followed): Promise<void> => {
    await writePrivate(indexIn(folder), JSON.stringify(followed));
    known.set(machine, followed);
  };

  return {
    has: (machine) => folders.has(machine),
    of,
    noteSystem: (machine, now) =>
      inTurn(machine, async (folder) => {
        if (!isSameJson(of(machine).system, now)) await writeIndex(machine, folder, { ...of(machine), system: now });
      }),
    save: (machine, text, copies) =>
      inTurn(machine, async (folder) => {
        await writeCopy(folder, text, copies.latest.confirmedAt);
        await writeIndex(machine, folder, { ...of(machine), ...copies });
        const { booted, latest } = of(machine);
        for (const file of copiesIn(folder)) {
          const id = basename(file, ".yaml");
          if (id !== latest?.id && id !== booted?.id && (await idOfFile(file)) === id) await rm(file);
        }
      }),
    declare(machine, declaration, which = "latest") {
      const folder = folders.get(machine);
      const { system: runs, [which]: saved } = of(machine);
      if (folder === undefined || !runs) return declaration;
      const { extensions: _, installer, kernelArgs: __, kubernetes: ___, stated = {}, ...rest } = declaration;
      // Only a name can identify an image without a schematic.
      const own = runs.schematic === null && installer !== undefined && { installer };
      const { arch, platform, registry, secureBoot } = stated;
      return {
        ...rest,
        ...own,
        version: runs.version,
        ...(runs.schematic !== null && { schematic: runs.schematic }),
        stated: { arch, platform, registry, secureBoot, ...own },
        // The copy contains the patches already, and a second pass would repeat the items of lists.
        ...(saved && { base: copyIn(folder, saved.id), hasOwnBase: true, patches: [], modules: [] }),
      };
    },
  };
}

/** A missing or damaged index counts as empty. The controller then writes another, or reports why it cannot. */
function readIndex(folder: string): Followed {
  try {
    return index.parse(JSON.parse(readTextSync(indexIn(folder), "other")));
  } catch {
    return {};
  }
}

/** A copy that someone has edited is moved aside, not overwritten. */
async function writeCopy(folder: string, text: string, now: number): Promise<void> {
  const id = copyIdOf(text);
  const file = copyIn(folder, id);
  const found = await idOfFile(file);
  if (found === id) return;
  if (found !== undefined) await rename(file, copyIn(folder, `${id}.edited-${Math.trunc(now)}`));
  await writePrivate(join(folder, ".gitignore"), "*\n");
  await writePrivate(file, text);
}

async function idOfFile(file: string): Promise<string | undefined> {
  try {
    return copyIdOf(String(await readBytes(file, "other")));
  } catch (error) {
    if (isAbsent(error)) return undefined;
    throw error;
  }
}

/** The configurations in a machine's folder. Empty if the folder cannot be read. */
export function copiesIn(folder: string): string[] {
  try {
    return readdirSync(folder).flatMap((name) => (name.endsWith(".yaml") ? join(folder, name) : []));
  } catch {
    return [];
  }
}
