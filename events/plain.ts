// What the command line needs of the core. Unlike mod.ts it loads neither zod nor the runtime, which would double the time of a command.

export { repairLevels } from "./catalogue/repair-levels.ts";
export { partKinds } from "./observed/hardware.ts";
export { factoryInstaller, publicFactory, versionPlaceholder } from "./observed/installers.ts";
export { waitsFor } from "./runs/journal-queries.ts";
export { nameToConfirm } from "./runs/named-approval.ts";
export { guardText, runText } from "./runs/run-words.ts";
export { cordonStep, guardQuestionPrefix } from "./runs/step-names.ts";
export { longStepMs, powerOffMethods, titledReason, undoneIn, undoneWords } from "./runs/step-titles.ts";
export { summaryWithJournal } from "./runs/summary-with-journal.ts";
export { systemClock } from "./util/clock.ts";
export { dayMs, humanDuration, milliseconds, perRequest, readDuration } from "./util/duration.ts";
export { explain, LightsoutError, messageOf } from "./util/errors.ts";
export { isObject, present } from "./util/json.ts";
export { forEachConcurrently } from "./util/loops.ts";
export { formatIsoTimes } from "./util/text/iso-times.ts";
export { personText } from "./util/text/person-text.ts";
export { cut, harmless, harmlessJson } from "./util/text/sanitize.ts";
export { shellWord } from "./util/text/shell-word.ts";
export { abridged, counted, listed, plural } from "./util/text/words.ts";
export { fullVersion } from "./util/versions.ts";
