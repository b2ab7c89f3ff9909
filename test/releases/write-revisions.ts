import { messageOf } from "#events";
import { recordRevisions } from "./revisions.ts";

// `npm run revisions`: records what the built-in functions are like now.

try {
  console.log(`Recorded the revisions of ${Object.keys(await recordRevisions()).length} functions`);
} catch (error) {
  console.error(messageOf(error));
  process.exitCode = 1;
}
