import {
  type ActIntent,
  type ActVerb,
  type FunctionSpec,
  type Guard,
  powerOffRequested,
  powerOnRequested,
  previews,
  type Verdict,
  verdictOfError,
} from "#events";
import { preflightRun } from "../shared/rules/acts.ts";
import { pathWithQuorum, type RecoveryPath } from "./recovery-path.ts";

/**
 * What an operator wants to know in advance: whether Lightsout could recover the machine automatically, and whether a request to power it
 * off or on would be allowed.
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
  /** The function that would act, if there is one. */
  readonly spec: FunctionSpec | undefined;
  readonly verb: ActVerb;
}

/** These guards are skipped. They can only judge an unresponsive machine, and would object to every healthy machine. */
const skippedGuards = ["lost", "quorum-loss"];

/**
 * Returns a function that tells what the guards would object to if Lightsout acted on a machine now. Nothing is reserved, recorded or sent.
 * A recovery takes the usual path, unless another one is passed.
 */
export function createPreflight(
  guards: readonly Guard[],
  specs: readonly FunctionSpec[],
  only?: Prospect,
): (machine: string, path?: RecoveryPath) => Promise<readonly Objection[]> {
  const asked = previews(guards).filter(({ name }) => !skippedGuards.includes(name));
  const usual = pathWithQuorum(specs);
  const request = (prospect: Prospect, event: object, verb: ActVerb): Case => ({
    prospect,
    verb,
    spec: specs.find(({ on, acts }) => on === event && acts.includes(verb)),
  });
  const requests = [request("off", powerOffRequested, "power-off"), request("on", powerOnRequested, "power-on")];
  return async (machine, path = usual) => {
    const recovery: Case = { prospect: "recovery", spec: path.functions.at(-1), verb: "force-off" };
    const found: (Objection & { readonly against: Prospect[] })[] = [];
    const note = (prospect: Prospect, guard: string, { code = guard, reason, says }: Pick<Verdict, "code" | "reason" | "says">) => {
      if (says === "allow") return;
      const same = found.find((one) => one.guard === guard && one.says === says && one.reason === reason);
      if (same) same.against.push(prospect);
      else found.push({ against: [prospect], guard, says, code, reason });
    };
    for (const one of [recovery, ...requests]) {
      if (!one.spec || (only !== undefined && only !== one.prospect)) continue;
      const intent = intentOf(machine, one, one.spec);
      // Nothing is reserved or approved here, so a plain loop is enough and cheaper than `askGuards`. A list runs it for thousands of
      // machines.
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

const intentOf = (machine: string, { prospect, verb }: Case, spec: FunctionSpec): ActIntent => ({
  run: preflightRun,
  function: spec,
  event: {
    specversion: "1.0",
    id: "preflight",
    source: "lightsout/preflight",
    type: spec.on.type,
    subject: machine,
    datacontenttype: "application/json",
    lsversion: spec.on.version,
    data: { machine },
    ...(prospect !== "recovery" && { lsactor: "an operator" }),
  },
  step: "preflight",
  machine,
  verb,
  first: true,
  approved: nothing,
  observed: { is: "not-done", seen: "not checked" },
  planned: true,
});
