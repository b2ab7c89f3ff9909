import type { Readiness } from "#adapters/operator/port.ts";
import { type Advice, lightsout, type Problem, patienceMs, sameUuid } from "#events";
import { statusOf } from "../fleet/status.ts";
import { replacedBoard } from "../rules/identity.ts";
import type { Surveyed } from "./survey.ts";

interface Cause {
  /** Follows the names of the machines. */
  readonly what: string;
  readonly afterMs?: number;
  advice(first: Surveyed, all: readonly Surveyed[]): Advice;
}

const investigate = ({ facts }: Surveyed): Advice => ({ commands: [lightsout("doctor"), lightsout("why", facts.machine.name)] });

/** The causes that nobody chose and that only the survey finds, by code. */
const causes: Readonly<Record<string, Cause>> = {
  identity: {
    what: "cannot be recovered: the identity check fails, so every action is refused",
    // A BMC's identity is read only every ten minutes.
    afterMs: 60_000,
    advice: (first, all) => ({ ...investigate(first), ...identityFix(first, all) }),
  },
  role: { what: "cannot be recovered: the inventory and Kubernetes disagree about the role", advice: investigate },
  // Later than the problems of the etcd controller, which name the member and replace this one.
  quorum: { what: "cannot be recovered: etcd could lose its quorum", afterMs: 12 * 60_000, advice: investigate },
  unchecked: { what: "may not be recoverable: a guard cannot read its data", advice: investigate },
  "drill-lapsed": {
    what: "will not be recovered without approval: the last drill is no longer valid",
    afterMs: 60_000,
    advice: ({ facts }) => ({ commands: [lightsout("drill", facts.machine.name), lightsout("machines")] }),
  },
};

/** The codes of failed dependencies whose own controllers report them. */
const reportedElsewhere = [
  "bmc-login",
  "bmc-certificate",
  "bmc-error",
  "bmc-unreachable",
  "etcd-alarm",
  "paused",
  "kubeconfig",
  "rbac",
  "talosconfig",
  "store",
  "clock",
];

/** Whether something has failed or is unknown, as opposed to a setting, a limit of the hardware, or a wait that ends by itself. */
export const isFault = ({ code = "", state }: Readiness): boolean =>
  state === "unknown" || Object.hasOwn(causes, code) || reportedElsewhere.includes(code);

/** Whether the machine serves and nobody works on it. Any other has its own problem, or a person knows of it. */
function isUndisturbed({ facts }: Surveyed): boolean {
  const { diagnosis, node } = statusOf(facts);
  return node === "ready" && !diagnosis && !facts.run && !facts.hold;
}

/** The machines with a fault. A control plane that is down or being worked on blocks the others, which is no fault of theirs. */
export function withFaults(surveyed: readonly Surveyed[]): Surveyed[] {
  const isQuorumExpected = surveyed.filter(({ facts }) => facts.machine.role === "control-plane").every(isUndisturbed);
  return surveyed.filter(({ readiness }) => isFault(readiness) && (readiness.code !== "quorum" || isQuorumExpected));
}

/** One problem for each cause that leaves serving machines unprotected. */
export function readinessProblems(surveyed: readonly Surveyed[]): Problem[] {
  const serving = withFaults(surveyed).filter(({ facts }) => facts.node?.ready === "true");
  return [...Map.groupBy(serving, ({ readiness }) => readiness.code ?? "")].flatMap(([code, group]): Problem[] => {
    const cause = causes[code];
    const [first] = group;
    if (!cause || !first) return [];
    const { name } = first.facts.machine;
    return [
      {
        ...(code === "quorum" ? { kind: code } : { kind: "unprotected", subject: code }),
        severity: "normal",
        machines: group.map(({ facts }) => facts.machine.name),
        what: `${group.length === 1 ? name : `${group.length} machines`} ${cause.what}`,
        why: `${group.length === 1 ? "" : `${name}: `}${first.readiness.reason}`,
        ...cause.advice(first, surveyed),
        afterMs: cause.afterMs ?? patienceMs,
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
