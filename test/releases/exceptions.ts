import type { Break } from "./compare.ts";
import type { PartName } from "./surface.ts";

/** Something that a release offered, and that cannot be kept beside what a later one offers. */
interface Exception {
  /** Words of the row in docs/how-to/upgrade-lightsout.md that says what to do. */
  readonly step: string;
  /** Where the comparison sees it. Absent if only behaviour differs. */
  readonly seen?: readonly [PartName, RegExp];
}

/** All exceptions to the promise that programs keep working, by the release whose programs they concern. Do not add to them. */
export const exceptions: Readonly<Record<string, readonly Exception[]>> = {
  "0.1.0": [
    // Security holes that were closed.
    { step: "over NATS", seen: ["events", /^(power-cycle|power-(on|off)-requested|etcd-snapshot-requested) sender$/] },
    { step: "beyond loopback" },
    { step: "that other users may write" },
    { step: "`off-attested`" },
    { step: "until an arm is `taken`" },
    // 0.2.0 gave the same name another meaning, and its programs rely on that.
    { step: "`npm start`" },
    { step: "`GET /v1/dead`" },
    { step: "`GET /v1/machines`" },
    // 0.2.0 reads fields of this result, and a value with fields is never `===` a string. See functions/shared/define/compat/old-result.ts.
    { step: "`takeOutOfService`", seen: ["exports", /^lightsout: takeOutOfService\(\)$/] },
    // Both releases give `testRun` their guards in the same form, and a loop gets either names or pairs.
    { step: "`intent.approved`" },
  ],
};

export const isExcepted = (version: string, part: PartName, { at }: Break): boolean =>
  (exceptions[version] ?? []).some(({ seen }) => seen?.[0] === part && seen[1].test(at));
