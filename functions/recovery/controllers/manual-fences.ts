import {
  type BaseContext,
  cached,
  changeIncident,
  confirmsFence,
  createStorms,
  displacedRecord,
  momentOf,
  personText,
  present,
  withManualFence,
  withoutManualFence,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { leftAlone, trustNow } from "../../shared/fleet/restrictions.ts";
import { isOnTrial } from "../../shared/fleet/trials.ts";
import type { ManualFences } from "../../shared/ports/manual-fences.ts";
import { isDownInBlackout } from "../../shared/records/blackout.ts";
import { flashOf, flashText } from "../../shared/rules/firmware/flash.ts";
import { annotationText } from "../../shared/rules/holds.ts";
import { fleet, nextStorms, type StormLimits } from "../../shared/rules/storms.ts";
import { whyHostIsLeftAlone } from "../probes/host-obstacle.ts";
import { readStorms } from "./outage.ts";

interface Sources extends Pick<ManualFences, "endAttestation"> {
  readonly runtime: BaseContext;
  readonly ports: Pick<Ports, "cluster" | "history" | "inventory" | "restrictions">;
  readonly stopFile: () => string | undefined;
  readonly storm: StormLimits;
}

export function createManualFences({ endAttestation, ports, runtime, stopFile, storm }: Sources): ManualFences {
  const { clock, incidents, ledger, settings, store } = runtime;
  const { cluster, history, inventory, restrictions } = ports;
  const failingGroups = cached(clock, async () =>
    readStorms(cluster.seen()?.nodes ?? (await cluster.nodes()), { ...runtime, inventory }, storm),
  );

  /** A dead switch looks like many pulled cords, but its machines keep running. */
  const isInMassFailure = async (machine: string): Promise<boolean> => {
    if (await isDownInBlackout(store, machine, clock.now())) return true;
    const isMine = (group: string): boolean => group === fleet || inventory.machine(machine).domains.includes(group);
    const stored = nextStorms(await createStorms(store).all(), [], clock.now(), storm.cooldownMs);
    return stored.some(({ group }) => isMine(group)) || (await failingGroups()).some(isMine);
  };

  /** A quarantine stops restarts, and a manual fence restarts nothing. Only a doubt about the machine's identity or its Off blocks it. */
  const whyLeftAlone = async (machine: string): Promise<string | undefined> => {
    const { quarantine, ...entry } = await ledger.of(machine);
    const hold = await settings.holdOn(inventory.machine(machine), clock.now());
    const annotated = annotationText(await settings.nodeHold(machine), clock.now());
    return leftAlone({ hold, annotated, entry: { ...entry, ...(quarantine?.after === "guard" && { quarantine }) } }, "may be woken");
  };

  /** A machine that was only switched off, and not unplugged, starts when its outlet comes on. It may then run without its network. */
  const mayHaveStartedSince = async (machine: string, at: number): Promise<boolean> => {
    const [{ switched }, life] = await Promise.all([ledger.of(machine), history.life(machine)]);
    const { guessed, proven } = life?.streaks ?? {};
    const switchedOnAt = switched && switched.to !== "off" ? Date.parse(switched.at) : 0;
    // A date in the future is from a wrong clock, and would void every confirmation.
    return [switchedOnAt, proven?.at, guessed?.sign === "bmc" ? guessed.at : 0].some((start = 0) => start > at && start <= clock.now());
  };

  return {
    async of(machine) {
      const { ended, fenceRequest, manualFence, state } = (await incidents.of(machine)) ?? {};
      return state === "open" && !ended ? present({ fenceRequest, manualFence }) : undefined;
    },
    set: (machine, state) => changeIncident(store, machine, (open) => ({ ...withoutManualFence(open), ...state })),
    offer: (machine, fence) => changeIncident(store, machine, (open) => withManualFence(open, fence)),
    noteRequest: (machine) => changeIncident(store, machine, (open) => ({ ...open, isRequested: true })),
    async secondWriters(machine) {
      const { isSafe, workloads = [] } = (await displacedRecord.get(store, machine)) ?? {};
      return workloads.flatMap(({ problem, workload }) => (problem === "second-writer" && !isSafe ? workload : []));
    },
    isQuarantined: async (machine) => (await ledger.of(machine)).quarantine !== undefined,
    async obstacle(machine) {
      const flash = await restrictions.flashes.of(machine);
      if (flashOf(flash)) return flashText(flash);
      if (isOnTrial(await restrictions.trials.of(machine), clock.now())) return "a configuration is on trial";
      if (!(await incidents.of(machine))?.isRequested && (await isInMassFailure(machine)))
        return `too many machines stopped responding at once. If their network works: lightsout recover ${machine}`;
      const stop = stopFile();
      if (stop !== undefined) return `the STOP file ${stop} exists`;
      const freeze = await settings.freeze();
      if (freeze) return `frozen by ${personText(freeze.by)}: ${freeze.reason}`;
      if ((await trustNow(machine, settings, inventory)).set === "observe") return "its trust is observe";
      return (await whyLeftAlone(machine)) ?? (await whyHostIsLeftAlone(machine, ports, runtime));
    },
    async attestation(machine) {
      const given = await settings.attestation(machine, clock.now());
      if (!given?.answers) return given && "unrequested";
      const isValid = confirmsFence(given.answers, await incidents.of(machine), momentOf(clock));
      return isValid && !(await mayHaveStartedSince(machine, given.answers.at)) ? "confirms" : "lapsed";
    },
    async markUsed(machine) {
      const given = await settings.attestation(machine, clock.now());
      if (given?.answers) await settings.setAttestation(machine, { ...given, answers: { ...given.answers, isUsed: true } });
    },
    endAttestation,
  };
}
