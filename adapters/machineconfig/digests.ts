import { hash } from "node:crypto";
import { stat } from "node:fs/promises";
import { forEachConcurrently } from "#events";
import { readBytes } from "../files/read.ts";
import type { MachineFacts } from "./compose.ts";

type Declaration = Omit<MachineFacts, "installer"> & { readonly base?: string; readonly patches: readonly string[] };

/** Implements `digests` of the port. A file is read again only after it was written or replaced, also by a swapped link. */
export function createDigests(declarationOf: (machine: string) => Declaration | undefined) {
  const known = new Map<string, { readonly version: string; readonly digest: string }>();
  const refresh = async (file: string) => {
    try {
      const { ctimeMs, ino, mtimeMs, size } = await stat(file);
      const version = [ctimeMs, ino, mtimeMs, size].join();
      if (known.get(file)?.version !== version)
        known.set(file, { version, digest: hash("sha256", await readBytes(file, "machineConfig")) });
    } catch {
      // A file may be missing for a moment during a checkout. Until it is back, its last content counts.
    }
  };
  const filesOf = ({ base, patches }: Declaration) => (base === undefined ? patches : [base, ...patches]);
  return async (machines: readonly string[]): Promise<ReadonlyMap<string, string>> => {
    const declarations = machines.flatMap((machine) => {
      const declaration = declarationOf(machine);
      return declaration ? [[machine, declaration] as const] : [];
    });
    await forEachConcurrently([...new Set(declarations.flatMap(([, one]) => filesOf(one)))], 16, refresh);
    const digestOf = (one: Declaration) => {
      const contents = filesOf(one).map((file) => known.get(file)?.digest);
      return hash("sha256", JSON.stringify([one.role, one.hostname, one.disk, one.labels, one.taints, one.modules, contents]));
    };
    return new Map(declarations.map(([machine, one]) => [machine, digestOf(one)]));
  };
}
