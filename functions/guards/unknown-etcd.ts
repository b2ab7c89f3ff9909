import type { NodeView } from "#adapters/cluster/port.ts";
import { type ActIntent, type Clock, ignoreDeviceFailure, type LedgerEntry, listed, onDeviceFailure, timeoutOn } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { controlPlanesOf } from "../shared/probes/etcd-picture.ts";
import { isNameConfirmed } from "../shared/rules/acts.ts";
import { hasMajority } from "../shared/rules/etcd.ts";
import { type AnswerOrQuestion, allow, ask, wait } from "../shared/rules/verdict.ts";

/** The sources of facts about the control planes when etcd cannot be asked. */
export interface ControlPlaneSources extends Pick<Ports, "inventory" | "power"> {
  readonly node: (machine: string) => Promise<NodeView | undefined>;
  readonly ledger: { of(machine: string): Promise<LedgerEntry> };
  readonly clock: Clock;
  readonly now: () => number;
}

/** A member can fail while its Node stays Ready, so an approval expires. This is long enough for a drain. */
const yesCountsMs = 30 * 60_000;

/** Enough for a slow BMC with other readers. A silent one must not delay the question for minutes. */
const bmcMs = 20_000;

const missing = "Lightsout cannot query etcd: lightsout.yaml has neither talos.talosconfig nor etcd";

/**
 * Asks an operator whether etcd keeps quorum without a control plane, because a Ready Node does not prove that its member is healthy. The
 * run waits instead if too many other control planes are known to be down. An approval is valid for half an hour, or until another control
 * plane goes down, returns or restarts.
 */
export async function judgeUnknownEtcd(intent: ActIntent, sources: ControlPlaneSources): Promise<AnswerOrQuestion> {
  const { machine } = intent;
  const all = controlPlanesOf(sources);
  if (all.length === 1 && isNameConfirmed(intent)) return allow("it is the only control plane, and an operator confirmed its name");
  const others = await Promise.all(all.filter((name) => name !== machine).map((name) => stateOf(name, sources)));
  const left = others.filter(({ down }) => !down).length;
  const states = listed(others.map(({ says }) => says)) || "there is no other";
  if (!hasMajority(left, all.length))
    return wait(`without ${machine}, ${left} of ${all.length} control planes are left (${states}). ${missing}`);
  const facts = renewed(others.map(({ changes, says }) => `${says} ${changes}`.trim()).join(", "), intent, sources.now());
  // The runtime would also allow an approved action, but only after the quorum guard has released its slot. So allow the action here.
  if (agreedAt(facts, intent) !== undefined) return allow(`an operator confirmed that etcd keeps quorum without ${machine}`);
  const check = `Approve only if etcd keeps quorum without ${machine} (etcdctl endpoint health --cluster)`;
  return { ...ask(`${missing}. ${states}. ${check}`), about: [facts] };
}

const agreedAt = (facts: string, { approved }: ActIntent): number | undefined => approved.get(`quorum: ${facts}`);

/** Gives the facts a new number after each expired approval, because the runtime never asks the same question twice. */
function renewed(facts: string, intent: ActIntent, now: number): string {
  for (let count = 1; ; count += 1) {
    const numbered = `${facts} (question ${count})`;
    if (now - (agreedAt(numbered, intent) ?? now) < yesCountsMs) return numbered;
  }
}

/**
 * The known state of a control plane. `changes` gets a new value when the machine was down, was restarted, or has an unfinished command.
 */
async function stateOf(name: string, { clock, ledger, node, power }: ControlPlaneSources) {
  const readPower = async () => (await power.of(name).state(timeoutOn(clock, bmcMs))).state;
  const [found, state, { anew, cut, event, partly, want }] = await Promise.all([
    node(name).catch(ignoreDeviceFailure),
    readPower().catch(onDeviceFailure("unknown")),
    ledger.of(name),
  ]);
  const changes = [found?.bootID, found?.readySince, anew?.run, cut?.run, partly && event].filter(Boolean).join(" ");
  // The Node of a machine that was just switched off stays Ready for most of a minute.
  if (want === "off") return { changes, down: true, says: `${name} is meant to be off` };
  if (state === "off") return { changes, down: true, says: `${name} is off` };
  if (!found) return { changes, down: false, says: `${name} is in an unknown state` };
  const down = found.ready !== "true";
  return { changes, down, says: `${name} is ${down ? "not " : ""}Ready` };
}
