import {
  builtinTypeOf,
  coldStartRequested,
  counted,
  createRuns,
  lightsout,
  listed,
  type Problem,
  plural,
  type RunSummary,
  type RuntimeContext,
} from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import type { MachineFacts } from "../../../shared/fleet/status.ts";
import { feedsOf, upsSeen } from "../../../shared/fleet/supplies.ts";
import { type Blackout, readsOff } from "../../../shared/rules/blackout.ts";
import { coldStartObstacle } from "../../../shared/rules/ups/battery.ts";

const namesOf = (some: readonly MachineFacts[]): string[] => some.map(({ machine }) => machine.name);

/** The cold starts that are running, or wait for approval. */
export const openColdStarts = async (picture: RuntimeContext["picture"]): Promise<RunSummary[]> =>
  (await createRuns(await picture.read()).open()).filter(({ event }) => builtinTypeOf(event) === coldStartRequested.type);

/**
 * The single problem that is reported for a site that has lost power. It is urgent while machines are off and no cold start is powering
 * them on.
 *
 * @param machines `down` are the machines that are down because of the blackout, and `expected` those of them that nobody has restricted
 */
export async function blackoutProblem(
  { since }: Blackout,
  { down, expected }: Readonly<Record<"down" | "expected", readonly MachineFacts[]>>,
  { picture }: Pick<RuntimeContext, "picture">,
  { supplies }: Pick<Ports, "supplies">,
): Promise<Problem> {
  const store = await picture.read();
  const starts = await openColdStarts(picture);
  const off = namesOf(expected.filter(({ power }) => readsOff(power)));
  const manual = namesOf(expected.filter(({ machine }) => !machine.bmc && !machine.mains));
  const byHand = manual.length > 0 && { hands: `Check ${listed(manual)}, which Lightsout cannot power on` };
  const about = { kind: "blackout", machines: namesOf(down), since: new Date(since).toISOString(), ...byHand } as const;

  const working = starts.find(({ status }) => status !== "asking");
  if (working) {
    const what = "The site lost power, and a cold start is bringing its machines back";
    return { ...about, severity: "normal", what, commands: [lightsout("show", working.run)] };
  }
  const [asking] = starts;
  if (off.length === 0 && !asking) {
    const what = `The site lost power, and ${listed(about.machines)} ${plural(down.length, "is", "are")} not back yet`;
    return { ...about, severity: "normal", what, commands: [lightsout("machines")] };
  }
  const seen = await upsSeen(supplies, store);
  const obstacle = off.map((machine) => coldStartObstacle(feedsOf(machine, supplies, seen))).find(Boolean);
  // A held or quarantined machine is listed too, although a cold start leaves it off.
  const count = down.filter(({ power }) => readsOff(power)).length;
  return {
    ...about,
    severity: "urgent",
    what: `The site lost power${count === 0 ? "" : `: ${counted(count, "machine")} ${plural(count, "is", "are")} off`}`,
    why: "A cold start powers the machines on one at a time, and waits for the control planes before it starts the workers",
    ...(obstacle !== undefined && { hands: `Restore utility power first: ${obstacle}` }),
    ...(asking && { askedBy: asking.run }),
    commands: [asking ? lightsout("approve", asking.run) : lightsout("cold-start")],
  };
}
