import type { Break } from "./compare.ts";
import type { PartName } from "./surface.ts";

/** Something that a release offered, and that cannot be kept beside what a later one offers. */
interface Exception {
  /** Words of the row in docs/upgrading.md that says what to do. */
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
    // 0.2.0 gave the same name another meaning, and its programs rely on that.
    { step: "`npm start`" },
    { step: "`GET /v1/dead`" },
    { step: "`GET /v1/machines`" },
    { step: "`takeOutOfService`", seen: ["exports", /^lightsout: takeOutOfService\(\)$/] },
    { step: "`permit.gate()`", seen: ["exports", /^Owner\.gate\(\)$/] },
    { step: "`netboot.arms.arm`", seen: ["exports", /^Netboot\.arms\.arm\(\)$/] },
    { step: "`intent.approved`", seen: ["exports", /^ActIntent\.approved$/] },
    {
      step: "`WorkerOptions`",
      seen: [
        "exports",
        /^(WorkerOptions\.(site|store|clock|functions|guards|precedence|events|check|prepare|keepFinishedMs)|LeaseTimes\.(beatMs|heartbeatMs))$/,
      ],
    },
    { step: "of `worker.office`", seen: ["exports", /^Office\.(precedence\.\*|search|watch|telling|guards)$/] },
    // Its schema allowed any text here, but no such extension exists.
    { step: "the name of an extension", seen: ["configuration", /\.(extensions|officialExtensions)\[\]$/] },
  ],
};

export const isExcepted = (version: string, part: PartName, { at }: Break): boolean =>
  (exceptions[version] ?? []).some(({ seen }) => seen?.[0] === part && seen[1].test(at));
