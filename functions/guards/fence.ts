import type { NodeView } from "#adapters/cluster/port.ts";
import { type ActIntent, type GuardSources, openObligations, readJournal, timeoutOn } from "#events";
import { whyMustStayOff } from "../recovery/probes/stays-off.ts";
import type { Ports } from "../shared/define/define.ts";
import { isNameConfirmed } from "../shared/rules/acts.ts";
import { type Answer, allow, type BuiltinGuard, refuse } from "../shared/rules/verdict.ts";
import { judgeTaint } from "./manual-fence.ts";

/** In `atGate`, the last check before a request is sent, every guard must answer within a second. */
const gateMs = 700;

const concerns = ({ verb }: ActIntent): boolean => verb === "reset-controller" || verb === "taint-out-of-service";

/**
 * A BMC is not restarted while an out-of-service taint or an etcd restore relies on its machine being off: the restart can power it on.
 * No taint relies on a requested confirmation that is older than ten minutes, or whose fence is over, except in a removal.
 */
export function fenceGuard(
  ports: Pick<Ports, "cluster" | "manualFences" | "power" | "restrictions">,
  { claims, clock, ledger, store }: GuardSources["runtime"],
  nodeOf: (machine: string) => Promise<NodeView | undefined>,
): BuiltinGuard {
  const hasOwnTaint = async (machine: string): Promise<boolean> => {
    const [holder, { left }] = await Promise.all([claims.holder(machine), ledger.of(machine)]);
    const open = holder ? openObligations((await readJournal(store, holder.subject)).entries) : [];
    return [...open, ...(left?.obligations ?? [])].some(({ kind }) => kind === "out-of-service-taint");
  };
  const judge = async (intent: ActIntent, read: typeof nodeOf): Promise<Answer> => {
    if (intent.verb !== "reset-controller") return allow("this action does not restart a BMC");
    const { machine } = intent;
    const why = await whyMustStayOff(machine, ports, {
      node: () => read(machine),
      hasOwnTaint: () => hasOwnTaint(machine),
      isConfirmed: isNameConfirmed(intent),
    });
    return why === undefined ? allow("nothing relies on it being off") : refuse(why);
  };
  return {
    name: "fence",
    concerns,
    check: (intent) => (intent.verb === "taint-out-of-service" ? judgeTaint(intent, ports) : judge(intent, nodeOf)),
    atGate: (intent) => judge(intent, (machine) => ports.cluster.node(machine, timeoutOn(clock, gateMs))),
  };
}
