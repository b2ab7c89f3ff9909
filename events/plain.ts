// What the command line needs of the core. Unlike mod.ts it loads neither zod nor the runtime, which would double the time of a command.

export { systemClock } from "./clock.ts";
export { dayMs, humanDuration, milliseconds, readDuration } from "./duration.ts";
export { explain, LightsoutError, messageOf } from "./errors.ts";
export { partKinds } from "./hardware-seen.ts";
export { cut, harmless, harmlessJson } from "./harmless.ts";
export { factoryInstaller, publicFactory, versionPlaceholder } from "./installers.ts";
export { formatIsoTimes } from "./iso-times.ts";
export { waitsFor } from "./journal-queries.ts";
export { isObject, present } from "./json.ts";
export { forEachConcurrently } from "./loops.ts";
export { personText } from "./person-text.ts";
export { repairLevels } from "./repair-levels.ts";
export { guardText, runText } from "./run-words.ts";
export { shellWord } from "./shell-word.ts";
export { longStepMs, powerOffMethods, titledReason, undoneIn, undoneWords } from "./step-titles.ts";
export { summaryWithJournal } from "./summary-with-journal.ts";
export { fullVersion } from "./versions.ts";
export { abridged, counted, listed, plural } from "./words.ts";
