import { type Advice, isDistrusted, lightsout, type Problem, patienceMs, sameUuid } from "#events";
import { statusOf } from "../../shared/fleet/status.ts";
import { replacedBoard } from "../../shared/rules/identity.ts";
import { reasonOf } from "../../shared/rules/readiness-reasons.ts";
import { hindranceOfReach } from "../../shared/rules/recovery/preconditions.ts";
import { isFault, readinessFor } from "./classify.ts";
import type { Surveyed } from "./survey.ts";

function adviceFor(first: Surveyed, all: readonly Surveyed[]): Advice {
  const { name } = first.facts.machine;
  const { code } = first.readiness;
  const flags = first.needsForcedDrill ? ["--force-off"] : [];
  const needsDrill = code === "drill-lapsed" || (code === "bmc-disproved" && !isDistrusted(first.facts.power));
  const { run } = first.facts;
  // A new drill would only wait behind that run, which may be the drill itself.
  if (needsDrill && run)
    return {
      hands: `Let the open run on ${name} finish. Unless it is a drill, drill ${name} afterwards`,
      commands: [lightsout("show", run.run)],
    };
  const down = needsDrill ? controlPlaneDownBeside(first, all) : undefined;
  // The guard `quorum` would refuse the drill now.
  if (down)
    return {
      hands: `Bring ${down} back first, then drill ${name}`,
      commands: [lightsout("why", down), lightsout("drill", name, ...flags)],
    };
  if (code === "drill-lapsed") return { commands: [lightsout("drill", name, ...flags), lightsout("machines")] };
  if (needsDrill) return { commands: [lightsout("drill", name), lightsout("doctor", name)] };
  if (code === "bmc-disproved") {
    const hands = "Check that the BMC belongs to this machine. Then restart the BMC or update its firmware, and run a drill";
    return { hands, commands: [lightsout("doctor", name), lightsout("restart-bmc", name), lightsout("drill", name)] };
  }
  if (code === "budget") return { commands: [lightsout("runs"), lightsout("why", name)] };
  return { commands: [lightsout("doctor"), lightsout("why", name)], ...(code === "identity" && identityFix(first, all)) };
}

/** If `one` is a control plane: the name of another whose Node is not Ready. */
function controlPlaneDownBeside(one: Surveyed, all: readonly Surveyed[]): string | undefined {
  if (one.facts.machine.role !== "control-plane") return undefined;
  return all.find(({ facts: { machine, node } }) => machine.role === "control-plane" && node && node.ready !== "true")?.facts.machine.name;
}

/** Whether the machine serves and nobody works on it. Any other machine has its own problem listed, or an operator knows about it. */
function isUndisturbed({ facts }: Surveyed): boolean {
  const { diagnosis, node } = statusOf(facts);
  return node === "ready" && !diagnosis && !facts.run && !facts.hold;
}

/**
 * Adds the fault `bmc-disproved` where readiness misses it. Readiness predicts a hang, and a BMC that once reported a false Off but now
 * reads On is trusted after a forced power-off. It is not trusted when it reports Off after a power loss.
 */
function withoutTrustedBmc(one: Surveyed): Surveyed | [] {
  const { facts, readiness } = one;
  if (!facts.machine.bmc || !isDistrusted(facts.power, true) || readiness.code === "bmc-disproved") return [];
  const reason = "its volumes would stay attached, because its BMC is not trusted until it has followed a power cycle or passed a drill";
  return { ...one, readiness: readinessFor({ state: "blocked", key: "bmc-disproved", reason }) };
}

/** Lists `out-of-reach` even if readiness shows a stronger obstacle, such as trust `observe`. A changed address has its own problem. */
function unreached(one: Surveyed): Surveyed | [] {
  const { health, hold, machine, node, outOfReach } = one.facts;
  if (!outOfReach || hold || health?.os?.movedTo) return [];
  const { code, why } = hindranceOfReach(outOfReach, machine, node);
  return { ...one, readiness: readinessFor({ state: "ask", key: code, reason: why }) };
}

/** One problem for each fault that leaves serving machines unprotected, unless another controller lists it. */
export function readinessProblems(surveyed: readonly Surveyed[]): Problem[] {
  const isQuorumExpected = surveyed.filter(({ facts }) => facts.machine.role === "control-plane").every(isUndisturbed);
  const others = surveyed.filter(({ readiness }) => readiness.code !== "out-of-reach");
  const serving = [...others, ...surveyed.flatMap(unreached), ...surveyed.flatMap(withoutTrustedBmc)].filter(
    ({ facts, readiness }) => isFault(readiness) && facts.node?.ready === "true",
  );
  return [...Map.groupBy(serving, ({ readiness }) => readiness.code ?? "")].flatMap(([code, group]): Problem[] => {
    const reason = reasonOf(code);
    const [first] = group;
    if (!first || !("report" in reason) || reason.report === "elsewhere" || (code === "quorum" && !isQuorumExpected)) return [];
    const { afterMs = patienceMs, hands, what } = reason.report;
    const { name } = first.facts.machine;
    return [
      {
        ...(code === "quorum" ? { kind: code } : { kind: "unprotected", subject: code }),
        severity: "normal",
        machines: group.map(({ facts }) => facts.machine.name),
        what: `${group.length === 1 ? name : `${group.length} machines`} ${what}`,
        why: `${group.length === 1 ? "" : `${name}: `}${first.readiness.reason}`,
        ...(hands !== undefined && { hands }),
        ...adviceFor(first, surveyed),
        afterMs,
      },
    ];
  });
}

function identityFix({ facts: { machine, node, power } }: Surveyed, all: readonly Surveyed[]): Partial<Advice> {
  const board = power?.bmc && replacedBoard(machine, power.bmc.identity, node);
  if (!board) return { hands: `Compare the uuid, serial, BMC address and Node name of ${machine.name} in the inventory with the hardware` };
  const others = all.map(({ facts }) => facts.machine).filter(({ name }) => name !== machine.name);
  const owner = others.find(({ uuid }) => uuid !== undefined && sameUuid(uuid, board.uuid));
  if (owner) return { hands: `The inventory gives that uuid to ${owner.name}: check whether the entries of the two machines are swapped` };
  const keys = `"uuid: ${board.uuid}"${board.serial === undefined ? "" : ` and "serial: ${board.serial}"`}`;
  return {
    commands: [lightsout("replace", machine.name)],
    hands: `The mainboard of ${machine.name} seems new. If it was replaced, accept ${keys}`,
  };
}
