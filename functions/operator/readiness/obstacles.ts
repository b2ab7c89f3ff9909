import type { BucketCopy } from "#events";
import { readFacts } from "../../shared/fleet/read-facts.ts";
import { trustNow } from "../../shared/fleet/restrictions.ts";
import { shouldServe } from "../../shared/fleet/status.ts";
import { controlPlanesOf } from "../../shared/probes/etcd-picture.ts";
import { flashRecord } from "../../shared/records/firmware.ts";
import { flashOf } from "../../shared/rules/firmware/flash.ts";
import { isReasonKey } from "../../shared/rules/readiness-reasons.ts";
import type { FleetView } from "../fleet-view.ts";
import type { Objection } from "../preflight.ts";
import type { Unready } from "./classify.ts";

/** A guard's objection, or a dependency that has failed. */
export interface Obstacle extends Omit<Unready, "state">, Pick<Objection, "says"> {
  /** A reading is missing, so the real recovery may find something else. */
  readonly isUnknown?: boolean;
}

type Cause = Pick<Obstacle, "key" | "since">;

/**
 * Returns a function that maps a guard's objection to its key in `reasons`. Some guards object for several causes, each with its own key.
 */
export function createObstacles(look: FleetView): (machine: string, objection: Objection, seen: BucketCopy<"seen">) => Promise<Obstacle> {
  const { ports, runtime } = look;
  const isSmall = controlPlanesOf(ports).length <= 2;
  const talosconfig = runtime.localProblems.all().find(({ kind }) => kind === "talosconfig");
  let ofQuorum: Promise<Cause> | undefined;
  return async (machine, { guard, code = guard, reason, says }, seen) => {
    if (code === "unchecked") return { says, key: code, reason: `${guard}: ${reason}`, isUnknown: true };
    // The guard's own text is about a machine that is really lost, and offers to power-cycle it.
    if (guard === "burst")
      return { says, key: guard, reason: "other machines stopped responding recently, and the failures might share a cause" };
    if (guard === "identity") return { says, key: says === "ask" ? "identity-unverified" : guard, reason };
    if (guard === "trust" && says === "ask" && (await trustNow(machine, runtime.settings, ports.inventory)).set === "auto")
      return { says, key: (await runtime.settings.drill(machine)) ? "drill-lapsed" : "undrilled", reason };
    if (guard === "firmware" && says === "ask") return { says, key: "firmware/abandoned", reason };
    if (guard === "firmware") return { says, key: guard, reason, since: flashOf(flashRecord.in(seen, machine) ?? { machine })?.since };
    if (code !== "quorum-loss" && guard !== "quorum") return { says, key: isReasonKey(code) ? code : { unclassified: code }, reason };
    if (guard === "quorum" && says !== "wait") return { says, key: says === "refuse" ? "role" : "no-etcd-access", reason };
    if (talosconfig) return { says, key: "talosconfig", reason: `${reason}. ${talosconfig.what}` };
    ofQuorum ??= isSmall ? Promise.resolve({ key: "few-control-planes" }) : causeOfQuorum(look);
    return { says, reason, ...(await ofQuorum) };
  };
}

/** Why the quorum guard blocks a recovery. It is not a fault if an operator or a run has taken another control plane out of service. */
async function causeOfQuorum(look: FleetView): Promise<Cause> {
  const factsOf = await readFacts(look, look);
  const all = controlPlanesOf(look.ports).map((name) => factsOf(look.ports.inventory.machine(name)));
  const starts = all.flatMap(({ run }) => (run ? Date.parse(run.startedAt) : []));
  if (starts.length > 0) return { key: "quorum/work", since: Math.max(...starts) };
  return { key: all.some((facts) => facts.hold || !shouldServe(facts) || !facts.node) ? "quorum/chosen" : "quorum" };
}
