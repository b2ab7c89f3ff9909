import { readFileSync } from "node:fs";

interface Manifest {
  readonly version: string;
  /** A digest of the bundle. A checkout has none. */
  readonly digest?: string;
}

const readManifest = (): Manifest => JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8")) as Manifest;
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
