import { readFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "#events";
import { leaveStore } from "./leave-store.ts";
import { recordRevisions } from "./revisions.ts";

// Writes the revisions of this tree's functions, and a store with open runs, into the folder of its version.

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, "../../package.json"), "utf8")) as { version: string };
try {
  await recordRevisions(version);
  await leaveStore(join(import.meta.dirname, version));
  console.log(`Wrote the revisions and the store of ${version}`);
} catch (error) {
  console.error(messageOf(error));
  process.exitCode = 1;
}
