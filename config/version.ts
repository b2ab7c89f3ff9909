import { fileURLToPath } from "node:url";
import { readTextSync } from "#adapters/files/read.ts";

interface Manifest {
  readonly version: string;
  /** A digest of the bundle. A checkout has none. */
  readonly digest?: string;
}

const readManifest = (): Manifest =>
  JSON.parse(readTextSync(fileURLToPath(new URL("../package.json", import.meta.url)), "code")) as Manifest;
const buildOf = ({ digest, version }: Manifest): string => (digest === undefined ? version : `${version}+${digest}`);
const atStart = readManifest();

/** The version of Lightsout. */
export const version: string = atStart.version;

/** Identifies the code that this process runs. */
export const runningBuild: string = buildOf(atStart);

/** Identifies the code that a new process would run. While npm replaces the files, no other build is known yet. */
export function installedBuild(): string {
  try {
    return buildOf(readManifest());
  } catch {
    return runningBuild;
  }
}
