import { type BaseContext, cached, confirmsFence, createStorms, momentOf, personText, present, setManualFence } from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { trustNow } from "../../shared/fleet/restrictions.ts";
import { isOnTrial } from "../../shared/fleet/trials.ts";
import type { ManualFences } from "../../shared/ports/manual-fences.ts";
import { isDownInBlackout } from "../../shared/records/blackout.ts";
import { flashOf, flashText } from "../../shared/rules/firmware/flash.ts";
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
  const { clock, incidents, settings, store } = runtime;
  const { cluster, inventory, restrictions } = ports;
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

  return {
    async of(machine) {
      const { ended, fenceRequest, manualFence, state } = (await incidents.of(machine)) ?? {};
      return state === "open" && !ended ? present({ fenceRequest, manualFence }) : undefined;
    },
    set: (machine, state) => setManualFence(store, machine, state),
    async obstacle(machine) {
      const flash = await restrictions.flashes.of(machine);
      if (flashOf(flash)) return flashText(flash);
      if (isOnTrial(await restrictions.trials.of(machine), clock.now())) return "a configuration is on trial";
      if (await isInMassFailure(machine)) return "too many machines stopped responding at once";
      const stop = stopFile();
      if (stop !== undefined) return `the STOP file ${stop} exists`;
      const freeze = await settings.freeze();
      if (freeze) return `frozen by ${personText(freeze.by)}: ${freeze.reason}`;
      if ((await trustNow(machine, settings, inventory)).set === "observe") return "its trust is observe";
      return (await restrictions.whyLeftAlone(machine)) ?? (await whyHostIsLeftAlone(machine, ports, runtime));
    },
    async attestation(machine) {
      const given = await settings.attestation(machine, clock.now());
      if (!given?.answers) return given && "unrequested";
      return confirmsFence(given.answers, await incidents.of(machine), momentOf(clock)) ? "confirms" : "lapsed";
    },
    endAttestation,
  };
}
