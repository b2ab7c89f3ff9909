import { configRolloutRequested, type EventDefinition, kubernetesUpgradeRequested, rolloutRequested } from "#events";
import { tokenOf } from "../../shared/rules/digest-tokens.ts";
import { statedIn } from "../../shared/rules/system-target.ts";
import { differs, type Surveyed } from "./survey.ts";

/** In the order in which they are proposed. */
export const kinds = ["talos", "kubernetes", "configuration"] as const;
export type Kind = (typeof kinds)[number];

export const eventOf = {
  talos: rolloutRequested,
  kubernetes: kubernetesUpgradeRequested,
  configuration: configRolloutRequested,
} as Readonly<Record<Kind, EventDefinition>>;

/** The state to which a rollout would bring one machine. */
export interface Target {
  readonly of: Surveyed;
  /** Describes the declared state. Machines with the same declaration have the same goal. */
  readonly goal: string;
  /** Identifies the target, so that it is proposed only once. */
  readonly token: string;
  /** The machine does not run the target yet. */
  readonly isDue: boolean;
}

export type Targets = Readonly<Record<Kind, readonly Target[]>>;

/** The declared targets. A machine that runs a newer version than the declared one gets no target for that version. */
export function targetsOf(machines: readonly Surveyed[], someFollow = false): Targets {
  const own = (of: Surveyed, goal: string, isDue: boolean): Target => ({ of, goal, token: tokenOf(of.machine.name, goal), isDue });
  const systemOf = ({ declared }: Surveyed) => {
    const { installer, platform, schematic } = statedIn(declared);
    return [declared.version, schematic, installer, platform].join();
  };
  return {
    talos: machines.filter((one) => !differs(one, "talos-ahead")).map((one) => own(one, systemOf(one), differs(one, "talos", "image"))),
    // An upgrade of Kubernetes would also change the machines that another tool owns.
    kubernetes: someFollow ? [] : ofKubernetes(machines),
    configuration: machines.map((one) => own(one, `${one.machine.name} ${one.configuration.declared}`, differs(one, "configuration"))),
  };
}

/** A Kubernetes upgrade brings every machine to the same version, so there is a target only if all declarations agree. */
function ofKubernetes(machines: readonly Surveyed[]): Target[] {
  const [goal, ...others] = new Set(machines.flatMap(({ declared }) => declared.kubernetes ?? []));
  if (goal === undefined || others.length > 0 || machines.some((one) => differs(one, "kubernetes-ahead"))) return [];
  const token = tokenOf("kubernetes", goal);
  return machines.map((of) => ({ of, goal, token, isDue: differs(of, "kubernetes") }));
}

/** The data of the event that proposes these targets, out of all `machines`. */
export function dataOf(kind: Kind, targets: readonly Target[], machines: readonly Surveyed[]): object {
  const reason = "it is declared in lightsout.yaml";
  if (kind === "kubernetes") return { version: targets[0]?.goal, reason };
  const scope = targets.length === machines.length ? {} : { machines: targets.map(({ of }) => of.machine.name) };
  return { ...scope, ...(kind === "talos" && { ask: true }), reason };
}
