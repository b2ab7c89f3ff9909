// Decides whether a silent machine may be forced off. The run, the guards, the recovery without quorum and `why` all ask `judgeLoss`.
import type { NodeView } from "#adapters/cluster/port.ts";
import { type Dated, elapsedBetween, type Life, possibleBoot, startTexts, whyUnderRepair } from "#events";
import type { EarlyVerdict } from "./evidence.ts";
import { hindranceOfActivity, withoutAddress } from "./preconditions.ts";
import { earlyVerdict, expectedVerdict, type Sightings } from "./sightings.ts";

/**
 * `lost`: nothing answers. `returned`: the Node is Ready. `alive`: something still answers. `silent`: nothing answers, not even the BMC, so
 * the machine cannot be fenced.
 */
export type LossEvidence = {
  readonly is: "lost" | "returned" | "alive" | "silent";
  readonly why: string;
  /** The machine is lost, but actively refuses connections, so its operating system may still react to the power button. */
  readonly isReachable?: true;
  /** The machine is lost, and this evidence ends its grace period early. */
  readonly early?: EarlyVerdict;
};

/** The machine may still return by itself. `until` is in milliseconds since the epoch. */
type LossWait = { readonly is: "wait"; readonly why: string; readonly until: number };

/** With a `doubt`, the recovery of a lost machine needs approval. */
export type LossVerdict = (LossEvidence & { readonly doubt?: string }) | LossWait;

/** The rest of the first grace period, as a run journals it. */
export type Grace = { readonly from: { readonly [Key in keyof Dated]: Readonly<Dated[Key]> }; readonly leftMs: number };

/** What the caller of `judgeLoss` knows besides the readings. */
export interface Terms {
  /** Why the cluster misses the machine, such as "Node Unknown". */
  readonly missed: string;
  readonly hasPowerControl: boolean;
  /** How long a machine that starts gets to boot. */
  readonly bootMs: number;
  /** Absent if the first grace period is over, or does not apply. */
  readonly grace?: Grace | undefined;
}

/** The present, on the clock of the sightings and on the clocks of stored dates. */
export type Now = Dated & { readonly mono: number };

/**
 * Judges what this instance has seen. The stored `life` can delay the verdict `lost`, but never hastens it.
 *
 * @param seen without signs of life if the caller has other witnesses of the silence, as during a loss of quorum
 */
export function judgeLoss(seen: Sightings, life: Life | undefined, terms: Terms, now: Now): LossVerdict {
  const expected = expectedVerdict(seen);
  const leftMs = graceLeftMs(seen, terms.grace, now);
  const early = earlyVerdict(seen, now.mono);
  // With `cutRestarting`, the site has chosen to interrupt this boot.
  const mayCutBoot = early === "restarting" || (expected?.verdict === "restarting" && leftMs > 0);
  const activity = typeof seen.last?.bmc === "string" ? seen.last.bmc : seen.activity;
  const found = findingOf(seen.signs, activity, terms, early, mayCutBoot);
  if (found.is === "alive") return found;

  const boot = found.early === "restarting" ? undefined : waitForBoot(life, terms.bootMs, now);
  if (boot) return boot;
  if (leftMs > 0 && !found.early) {
    const dueInMs = expected && expected.at > now.mono ? expected.at - now.mono : leftMs;
    return { is: "wait", why: "it may be restarting, and its grace period has not ended", until: now.at + Math.min(leftMs, dueInMs) };
  }
  const why = whyUnderRepair(life);
  return why === undefined ? found : { ...found, doubt: `${why}, so somebody may be working on it` };
}

/** Another host's clock may have dated the grace period, so it ends at the latest when this instance has watched for as long. */
function graceLeftMs(seen: Sightings, grace: Grace | undefined, now: Now): number {
  if (!grace) return 0;
  const elapsedMs = elapsedBetween(grace.from, now);
  return grace.leftMs - (elapsedMs < 0 ? now.mono - seen.since : elapsedMs);
}

/** The wait for a machine that may be booting; `undefined` if no recent start is recorded. */
export function waitForBoot(life: Life | undefined, bootMs: number, now: Dated): LossWait | undefined {
  const boot = possibleBoot(life, bootMs, now);
  if (!boot) return undefined;
  const time = new Date(Math.ceil(boot.until / 1000) * 1000).toISOString();
  return { is: "wait", why: `it ${startTexts[boot.sign]}, so Lightsout waits until ${time} for it to boot`, until: boot.until };
}

const verdictTexts: Readonly<Record<EarlyVerdict, string>> = {
  off: "its BMC reports Off",
  hung: "its boot signal shows no restart",
  restarting: "it is restarting, and cutRestarting allows interrupting that",
};

/** What the last answers of a machine and its BMC show, whatever the time. A string as `activity` says why the BMC gave none. */
export function findingOf(
  signs: Sightings["signs"],
  activity: Sightings["activity"] | string,
  { hasPowerControl, missed }: Pick<Terms, "hasPowerControl" | "missed">,
  early: EarlyVerdict | undefined,
  mayCutBoot = early === "restarting",
): LossEvidence {
  if (signs?.length === 0) return { is: "alive", why: `${withoutAddress.why}. Set its address in lightsout.yaml` };
  const answering = signs?.find((sign) => sign.answered);
  if (answering) return { is: "alive", why: `${answering.service} answers: ${answering.seen}` };
  const silence = `${missed}; kubelet and Talos not responding`;
  if (typeof activity !== "object") {
    // A machine without a BMC or outlets will never report its power state, so waiting for that would be useless.
    if (!hasPowerControl) return { is: "lost", why: `${silence}, and it has no BMC` };
    return { is: "silent", why: activity ?? "its BMC has not been read yet" };
  }
  const hindrance = hindranceOfActivity(activity, mayCutBoot);
  if (hindrance) return { is: "alive", why: hindrance.why };
  if (signs?.some(({ refused }) => refused)) {
    const why = `${missed}; it refuses connections, but neither kubelet nor Talos is running (${activity.raw})`;
    return { is: "lost", why, isReachable: true };
  }
  if (early) return { is: "lost", why: `${silence}, and ${verdictTexts[early]} (${activity.raw})`, early };
  return { is: "lost", why: `${silence}, no firmware activity (${activity.raw})` };
}

/** What a machine's Node alone shows; `undefined` if the machine may be lost. */
export function findingOfNode(node: NodeView | undefined, seenToGo: boolean): LossEvidence | undefined {
  if (node?.ready === "true") return { is: "returned", why: `Node ${node.name} is Ready` };
  if (node?.ready === "false")
    return {
      is: "alive",
      why: `Node ${node.name} reports NotReady (${node.readyReason ?? "no reason"}), so it is unhealthy but still responding`,
    };
  if (node?.ready === "missing") return { is: "alive", why: "its Node has not reported yet whether it is ready" };
  return node || seenToGo ? undefined : { is: "alive", why: "it has no Node, and Lightsout did not see it disappear" };
}
