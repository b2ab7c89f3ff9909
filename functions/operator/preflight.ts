import {
  type ActIntent,
  type ActVerb,
  type EventDefinition,
  type FunctionSpec,
  type Guard,
  nodeLost,
  powerOffRequested,
  powerOnRequested,
  previews,
  type Verdict,
  verdictOfError,
} from "#events";
import { preflightRun } from "../rules/acts.ts";
import { isRestart } from "../rules/budget.ts";

/**
 * What a person wants to know in advance: whether Lightsout could recover the machine by itself, and whether they could switch it off or
 * on.
 */
export type Prospect = "recovery" | "off" | "on";

/** What a guard would object to now. */
export interface Objection {
  readonly against: readonly Prospect[];
  readonly guard: string;
  readonly says: Exclude<Verdict["says"], "allow">;
  /** Tells the guard's reasons apart. The guard's name if it gives no code. */
  readonly code?: string;
  readonly reason: string;
}

interface Case {
  readonly prospect: Prospect;
  readonly on: EventDefinition;
  readonly verb: ActVerb;
  /** Whether a person asks for it. */
  readonly person: boolean;
}

const cases: readonly Case[] = [
  { prospect: "recovery", on: nodeLost as unknown as EventDefinition, verb: "force-off", person: false },
  { prospect: "off", on: powerOffRequested as unknown as EventDefinition, verb: "power-off", person: true },
  { prospect: "on", on: powerOnRequested as unknown as EventDefinition, verb: "power-on", person: true },
];

/** The function that recovers lost machines: the built-in one, its replacement, or else another that restarts them. */
export function recoveryIn(specs: readonly FunctionSpec[]): FunctionSpec | undefined {
  const able = specs.filter(({ acts, on }) => on.type === nodeLost.type && acts.some(isRestart));
  return able.find(({ own }) => own !== "added") ?? able[0];
}

/** The guard `lost` can only judge a machine that is lost: it would object to every healthy one. */
const later = ["lost"];

/**
 * Returns a function that tells what the guards would object to if Lightsout acted on a machine now. Nothing is reserved, recorded or sent.
 */
export function createPreflight(
  guards: readonly Guard[],
  specs: readonly FunctionSpec[],
  only?: Prospect,
): (machine: string) => Promise<readonly Objection[]> {
  const asked = previews(guards).filter(({ name }) => !later.includes(name));
  const known = cases.flatMap((one) => {
    const spec = one.prospect === "recovery" ? recoveryIn(specs) : specs.find(({ on, acts }) => on === one.on && acts.includes(one.verb));
    return spec && (only === undefined || only === one.prospect) ? [{ ...one, spec }] : [];
  });
  return async (machine) => {
    const found: (Objection & { readonly against: Prospect[] })[] = [];
    const note = (prospect: Prospect, guard: string, { code = guard, reason, says }: Pick<Verdict, "code" | "reason" | "says">) => {
      if (says === "allow") return;
      const same = found.find((one) => one.guard === guard && one.says === says && one.reason === reason);
      if (same) same.against.push(prospect);
      else found.push({ against: [prospect], guard, says, code, reason });
    };
    for (const one of known) {
      const intent = intentOf(machine, one, one.spec);
      // Nothing is reserved or approved here, so this needs less than `askGuards` does. A list asks it for thousands of machines.
      for (const guard of asked) {
        try {
          if (guard.concerns?.(intent) !== false) note(one.prospect, guard.name, await guard.check(intent));
        } catch (error) {
          note(one.prospect, guard.name, verdictOfError(guard.name, error));
        }
      }
    }
    return found;
  };
}

const nothing: ReadonlyMap<string, number> = new Map();

const intentOf = (machine: string, { on, person, verb }: Case, spec: FunctionSpec): ActIntent => ({
  run: preflightRun,
  function: spec,
  event: {
    specversion: "1.0",
    id: "preflight",
    source: "lightsout/preflight",
    type: on.type,
    subject: machine,
    datacontenttype: "application/json",
    lsversion: on.version,
    data: { machine },
    ...(person && { lsactor: "an operator" }),
  },
  step: "preflight",
  machine,
  verb,
  first: true,
  approved: nothing,
  observed: { is: "not-done", seen: "not checked" },
  planned: true,
});
