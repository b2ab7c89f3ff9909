import { type ActIntent, createSlot, type GuardSources, readJournal, timeoutOn } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { hostAnswers } from "../shared/probes/guests.ts";
import { hostIsBackStep } from "../shared/rules/hypervisor.ts";
import { allow, type BuiltinGuard, wait } from "../shared/rules/verdict.ts";
import { stopsGuests } from "./hypervisor.ts";

const probeMs = 10_000;

/**
 * Only with `role: hypervisor`. Switches one hypervisor off at a time, because a second could take the quorum of Proxmox, Ceph or etcd. A
 * running host waits until the other run has ended. A silent host waits only until the other host is back, whose guests may need both.
 */
export function hypervisorTurnsGuard(ports: Ports, { runs, runtime: { clock, reservations, store } }: GuardSources): BuiltinGuard {
  const slot = createSlot("hypervisor", { reservations, runs, now: () => clock.now() });
  const concerns = (intent: ActIntent): boolean => ports.inventory.machine(intent.machine).hypervisor !== undefined && stopsGuests(intent);
  const isHostBack = async (run: string): Promise<boolean> => {
    const summary = await runs.unfinished(run);
    const entries = summary ? (await readJournal(store, summary.subject)).entries : [];
    return entries.some((entry) => "step" in entry && entry.step?.endsWith(hostIsBackStep));
  };
  return {
    name: "hypervisor-turns",
    reserves: true,
    concerns,
    giveBack: ({ run }) => slot.giveBack(run),
    async check(intent) {
      if (!concerns(intent)) return allow("this action does not switch a hypervisor off");
      let holder = await slot.take(intent.run);
      if (holder !== undefined && (await isHostBack(holder)) && !(await hostAnswers(intent.machine, ports, timeoutOn(clock, probeMs)))) {
        await slot.giveBack(holder);
        holder = await slot.take(intent.run);
      }
      return holder === undefined ? allow("it is this hypervisor's turn") : wait(`run ${holder} is switching another hypervisor`, holder);
    },
  };
}
