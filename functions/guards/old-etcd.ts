import {
  type ActIntent,
  createSlot,
  filterAsync,
  installRequested,
  isEventOf,
  type Ledger,
  oldEtcdText,
  powerOnRequested,
  type Reservations,
  type Runs,
  rebuildRequested,
  switchesOff,
} from "#events";
import type { Ports } from "../shared/define/define.ts";
import { controlPlanesOf } from "../shared/probes/etcd-picture.ts";
import { isNameConfirmed, wakesFirst } from "../shared/rules/acts.ts";
import { type Answer, allow, type BuiltinGuard, refuse, wait } from "../shared/rules/verdict.ts";

const cutCommand = (machine: string) => `lightsout power off ${machine} --hard --confirm ${machine}`;

/**
 * Keeps a control plane off if it was off during an etcd restore, because two such machines could form a second cluster from their old
 * data. A rebuild or an installation may start one while the others are off. An operator can power one on by confirming its name, because
 * after a failed restore it may have the only good data.
 */
export function oldEtcdGuard(
  options: Pick<Ports, "inventory" | "power"> & { ledger: Pick<Ledger, "of">; reservations: Reservations; runs: Runs; now: () => number },
): BuiltinGuard {
  const { ledger, power } = options;
  const slot = createSlot("old-etcd", options);

  /**
   * Judges the action by the machine's ledger entry. Returns `undefined` for a rebuild or an installation that starts a machine with old
   * etcd data, which `alone` judges.
   */
  const byLedger = async (intent: ActIntent): Promise<Answer | undefined> => {
    const { event, function: spec, machine, verb } = intent;
    const { oldEtcd } = await ledger.of(machine);
    if (!oldEtcd) return allow("it was not off during an etcd restore");
    // A rebuild also waits before its first act. If it waited only later, it would hold the control-plane slot and block the other rebuild.
    if (isEventOf(rebuildRequested, event) || isEventOf(installRequested, event))
      return intent.first || verb === "power-on" ? undefined : allow("it is being rebuilt");
    if (isEventOf(powerOnRequested, event) && isNameConfirmed(intent)) return allow("an operator confirmed that it may start");
    if (!spec.acts.includes("power-on") || wakesFirst(intent)) return allow("this run does not power it on");
    // `--confirm` works only for `power on`, which does nothing if the machine is on and hangs. So suggest a power-off first.
    const offFirst = spec.acts.some(switchesOff) ? `power it off if it is on (${cutCommand(machine)}), then ` : "";
    const start = `${offFirst}lightsout power on ${machine} --confirm ${machine}`;
    return refuse(`${oldEtcdText(oldEtcd)}. Rebuild it: lightsout rebuild ${machine}. If the restore has failed: ${start}`);
  };
  const mayRun = async (name: string) => (await ledger.of(name)).oldEtcd !== undefined && (await power.of(name).state()).state !== "off";
  const alone = async ({ machine, run }: ActIntent): Promise<Answer> => {
    const holder = await slot.take(run);
    if (holder !== undefined) return wait(`run ${holder} is rebuilding another control plane with old etcd data`, holder);
    const [other] = await filterAsync(controlPlanesOf(options), async (name) => name !== machine && mayRun(name));
    if (other === undefined) return allow("no other control plane with old etcd data is on");
    await slot.giveBack(run);
    return wait(`${other} is on, and has old etcd data too. Power it off: ${cutCommand(other)}`);
  };
  const preview = async (intent: ActIntent) => (await byLedger(intent)) ?? allow("it is being rebuilt");

  return { name: "old-etcd", reserves: true, preview, atGate: preview, check: async (intent) => (await byLedger(intent)) ?? alone(intent) };
}
