import { breaksOf } from "./compare.ts";
import { isExcepted } from "./exceptions.ts";
import type { Part } from "./shape.ts";
import { readPart } from "./stored.ts";
import type { PartName } from "./surface.ts";

/** One sentence for each thing that one of these releases offered in a part, and that `now` does not. */
export function brokenPromises(versions: readonly string[], part: PartName, now: Part): string[] {
  return versions.flatMap((version) => {
    const then = readPart(version, part);
    const breaks = then ? breaksOf(then, now, { isNewest: version === versions.at(-1) }) : [];
    return breaks.filter((one) => !isExcepted(version, part, one)).map(({ at, what }) => `${part} of ${version}: ${at} ${what}`);
  });
}

export const advice =
  "Programs that were written for a release must keep working. Put it back, beside what is new; old names go to functions/deprecated.ts, and new members of a port are optional.";
