import type { NodeView } from "#adapters/cluster/port.ts";
import { type ActIntent, type LedgerEntry, listed } from "#events";
import type { Ports } from "../define.ts";
import { controlPlanesOf } from "../etcd-picture.ts";
import { isNamedAgain } from "../rules/acts.ts";
import { type Answer, allow, ask, wait } from "./verdict.ts";

/** What tells about the control planes if etcd cannot be asked. */
export interface ControlPlaneSources extends Pick<Ports, "inventory" | "history"> {
  readonly node: (machine: string) => Promise<NodeView | undefined>;
  readonly ledger: { of(machine: string): Promise<LedgerEntry> };
}

const missing = "Lightsout cannot ask etcd: lightsout.yaml has neither talos.talosconfig nor etcd";

/**
 * Asks a person whether etcd can do without a control plane, because a Ready Node does not prove that its member is healthy. Nobody is asked
 * if too many of the others are known to be down. A yes counts until another control plane goes, returns or restarts.
 */
export async function judgeUnknownEtcd(intent: ActIntent, sources: ControlPlaneSources): Promise<Answer> {
  const { machine } = intent;
  const all = controlPlanesOf(sources);
  if (all.length === 1 && isNamedAgain(intent)) return allow("it is the only control plane, and a person has confirmed its name");
  const others = await Promise.all(all.filter((name) => name !== machine).map((name) => stateOf(name, sources)));
  const left = others.filter(({ down }) => !down).length;
  const states = listed(others.map(({ says }) => says)) || "there is no other";
  if (left * 2 <= all.length) return wait(`without ${machine}, ${left} of ${all.length} control planes are left (${states}). ${missing}`);
  const facts = others.map(({ boot, says }) => `${says} ${boot}`.trim()).join(", ");
  // The runtime would allow an approved question too, but by then the guard has given its slot back.
  if (intent.approved.has(`quorum: ${facts}`)) return allow(`a person says that etcd keeps its majority without ${machine}`);
  const check = `Agree only if etcd keeps a healthy majority without ${machine} (etcdctl endpoint health --cluster)`;
  return { ...ask(`${missing}. ${states}. ${check}`), about: [facts] };
}

async function stateOf(name: string, { history, ledger, node }: ControlPlaneSources) {
  const [found, { want }, started] = await Promise.all([node(name).catch(() => undefined), ledger.of(name), history.started(name)]);
  const boot = [found?.bootID, started?.run].filter(Boolean).join(" ");
  // The Node of a machine that was just switched off stays Ready for most of a minute.
  if (want === "off") return { boot, down: true, says: `${name} is meant to be off` };
  if (!found) return { boot, down: false, says: `${name} is in an unknown state` };
  const down = found.ready !== "true";
  return { boot, down, says: `${name} is ${down ? "not " : ""}Ready` };
}
