import { createDice } from "#test/fuzz/mutate.ts";
import { forDuration } from "./faults.ts";
import type { Happening, Kind } from "./happenings.ts";
import { newestReason, type requestInvariants, takesAway } from "./invariants.ts";
import { controlPlanesIn } from "./maintenance.ts";
import type { Sent } from "./observed.ts";
import type { History } from "./simulation.ts";
import { ago } from "./story.ts";

/** Failures after which Lightsout sees neither the API nor a majority of the control planes. */
export const withoutQuorum = {
  "control planes hang": {
    weight: 0,
    happen({ later, observed, world }, { nth }) {
      const all = controlPlanesIn(world);
      for (const [index, box] of all.entries()) {
        if (all.length > 1 && index === nth % 4) continue;
        later(index * (nth % 3) * 40, () => {
          if (box.power() === "on") observed.failed(box.name);
          box.hang();
        });
      }
    },
    tell: ({ nth }) => `${nth % 4 === 3 ? "all" : "most"} control planes hang, ${(nth % 3) * 40} s apart, and take the API with them`,
  },
  "the route to the control planes fails": {
    weight: 0,
    happen({ later, world }, { lasts }) {
      const set = (isUnrouted: boolean) => {
        for (const { host } of controlPlanesIn(world)) host.isUnrouted = isUnrouted;
        world.api.reachable = !isUnrouted;
      };
      set(true);
      later(lasts, () => set(false));
    },
    tell: (happening) => `Lightsout has no route to the control planes ${forDuration(happening)}, and the cluster is healthy`,
  },
} satisfies Record<string, Kind>;

export const noHealthyMemberIsCut = "no healthy etcd member is cut, and none while etcd has its quorum";
export const oneCyclePerMember = "a control plane is power-cycled once for one reason, with or without the API";

const isCut = ({ function: name, verb }: Sent): boolean => name === "control-plane-lost" && takesAway.has(verb);

/** @param isAutomatic the site has `guards.quorumLoss: power-cycle` */
export const quorumLossInvariants = (isAutomatic = false): typeof requestInvariants => ({
  [noHealthyMemberIsCut](sent, { observed, world }) {
    if (!isCut(sent)) return undefined;
    const box = world.machine(sent.machine);
    // Whoever approves this question knows that nothing confirms the outage.
    const wasWarned = observed.runs.get(sent.run)?.yes.some((question) => question.includes("may be healthy"));
    if (box.up()) return wasWarned && box.host.isUnrouted ? undefined : `${sent.machine} is cut while it runs`;
    return world.etcd.quorate() && !wasWarned ? `${sent.machine} is cut while etcd has its quorum` : undefined;
  },

  [oneCyclePerMember](sent, { observed }) {
    const isRecovery = (one: Sent) => isCut(one) || (one.function === "node-lost" && takesAway.has(one.verb));
    if (!isRecovery(sent)) return undefined;
    const reason = newestReason(sent, observed);
    const isSameLoss = (one: Sent) => one.machine === sent.machine && one.at > reason && one.offs < sent.offs;
    const earlier = observed.sent.find((one) => isRecovery(one) && (isCut(one) || isCut(sent)) && isSameLoss(one));
    return earlier && `${sent.machine} is cut by ${sent.function}, and was cut by ${earlier.function} ${ago(sent.at - earlier.at)} ago`;
  },

  "without the API, a control plane is cut only after an approval, unless the site has opted in"(sent, { observed }) {
    return isCut(sent) && !isAutomatic && !observed.runs.get(sent.run)?.agreed ? `${sent.machine} is cut, and nobody agreed` : undefined;
  },
});

/** The histories of lower seeds stay as they are. */
const firstWithQuorumLoss = 4_000_000;

/** Gives every seed about three losses of quorum a day and one failed route. Half of the sites opt in, and some have one control plane. */
export function withQuorumLoss(history: History): History {
  const { days, seed } = history;
  if (seed < firstWithQuorumLoss) return history;
  const dice = createDice(seed + 83_000_000);
  const more = Array.from({ length: Math.ceil(4 * days) }, (): Happening => {
    const what = dice(4) === 0 ? "the route to the control planes fails" : "control planes hang";
    return { at: 600 + dice(Math.max(1, Math.floor(days * 86_400) - 600)), what, machine: "cp-1", lasts: 240 + dice(1800), nth: dice(64) };
  });
  const happenings = [...history.happenings, ...more].toSorted((one, other) => one.at - other.at);
  const site = { ...history, happenings, quorumLoss: dice(2) === 0 };
  if (history.maintenance || history.outlets || history.systems || dice(3) !== 0) return site;
  const onFirst = happenings.map((one) => (one.machine.startsWith("cp-") ? { ...one, machine: "cp-1" } : one));
  return { ...site, oneControlPlane: true, happenings: onFirst };
}
