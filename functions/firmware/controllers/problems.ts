import type { Machine } from "#adapters/inventory/port.ts";
import { lightsout, listed, type Problem } from "#events";
import type { FirmwareDrift } from "../../shared/records/firmware-drift.ts";
import { differencesText } from "../../shared/rules/firmware/declared.ts";

/** What to do first, for each reason why a rollout would be refused. */
const obstacles = {
  silent: "Restore the connection to the BMC, which does not respond",
  update: "Let the update on the BMC finish. If it is staged, apply it with a power cycle, or delete its job",
};
export type Obstacle = keyof typeof obstacles;

type Compared = FirmwareDrift & { readonly machine: Machine; readonly obstacle?: Obstacle | undefined };

const maxNamed = 20;
/** Long enough for two more readings. */
const unreadMs = 40 * 60_000;

const namesOf = (some: readonly Compared[]): string[] => some.map(({ machine }) => machine.name);

/** For each pool: one problem for the machines that differ, and one for those that cannot be compared. */
export const driftProblems = (all: readonly Compared[]): Problem[] =>
  [...Map.groupBy(all, ({ machine }) => machine.pool)].flatMap(([pool, some]) => [...differing(pool, some), ...unread(pool, some)]);

function differing(pool: string, all: readonly Compared[]): Problem[] {
  const some = all.filter(({ differences }) => differences.length > 0);
  const [first] = some;
  if (!first) return [];
  const machines = namesOf(some);
  const fixable = namesOf(some.filter(({ differences, obstacle }) => !obstacle && differences.some(({ isManual }) => !isManual)));
  const update = fixable.length > maxNamed ? lightsout("firmware", undefined, "--pool", pool) : lightsout("firmware", ...fixable);
  const manual = {
    hands: first.obstacle ? obstacles[first.obstacle] : "Declare an image, correct firmware: in lightsout.yaml, or use the vendor's tools",
    commands: [lightsout("drift", ...machines.slice(0, maxNamed), "--wait")],
  };
  return [
    {
      kind: "firmware-drift",
      subject: pool,
      severity: "normal",
      machines,
      what: `The firmware or BIOS settings of ${listed(machines)} differ from the declaration`,
      why: `${first.machine.name}: ${differencesText(first.differences)}`,
      ...(fixable.length > 0 ? { commands: [update] } : manual),
    },
  ];
}

function unread(pool: string, all: readonly Compared[]): Problem[] {
  const some = all.filter(({ failure }) => failure !== undefined);
  const [first] = some;
  if (first?.failure === undefined) return [];
  return [
    {
      kind: "firmware-unread",
      subject: pool,
      severity: "normal",
      machines: namesOf(some),
      what: `The firmware of ${listed(namesOf(some))} cannot be compared with the declaration`,
      why: first.failure,
      commands: [lightsout("drift", first.machine.name, "--wait")],
      afterMs: unreadMs,
    },
  ];
}

/**
 * Reports declarations that match none of their machines, for example because of a typo. In a mixed pool, it is fine if only some machines
 * match.
 */
export function unmatchedProblems(all: readonly { readonly machine: Machine; readonly last: FirmwareDrift | undefined }[]): Problem[] {
  if (!all.some(({ last }) => last?.unmatchedModel !== undefined)) return [];
  const byModels = Map.groupBy(all, ({ machine }) => machine.firmware?.map(({ model }) => model).join(", ") ?? "");
  return [...byModels].flatMap(([models, some]): Problem[] => {
    const reported = some.flatMap(({ last }) => last?.unmatchedModel ?? []);
    if (reported.length < some.length) return [];
    const machines = some.map(({ machine }) => machine.name);
    return [
      {
        kind: "firmware-unmatched",
        subject: models,
        severity: "normal",
        machines,
        what: `The firmware of ${listed(machines)} is not compared, because no declared model matches`,
        why: `Declared: ${models}. Reported: ${listed([...new Set(reported)])}`,
        hands: "Correct firmware.model in lightsout.yaml",
        commands: [lightsout("drift", ...machines.slice(0, maxNamed), "--wait")],
      },
    ];
  });
}
