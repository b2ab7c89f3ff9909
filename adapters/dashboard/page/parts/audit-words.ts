import type { AuditEntry, Board } from "../../../operator/port.ts";
import { joined, statuses } from "../words.ts";

type Operations = Board["operations"];

const operationOf = (name: string, operations: Operations): string | undefined =>
  Object.hasOwn(operations, name) ? operations[name] : undefined;

/** What the sender did, for the events and notes that request no operation. */
const actions = new Map(
  Object.entries({
    "acceptance-withdrawn": "withdrew the acceptance of a problem",
    "attestation-ended": "withdrew the power-off confirmation",
    backup: "downloaded a backup",
    "baseline-accepted": "accepted a new baseline",
    "clear-outages": "cleared the outage history",
    console: "used the console",
    disarm: "disabled network boot",
    "etcd-snapshot-taken": "took an etcd snapshot",
    "freeze-released": "ended the freeze",
    "freeze-requested": "froze everything",
    "function-paused": "paused a function",
    "function-resumed": "resumed a function",
    "gpu-fault": "reported a GPU fault",
    "gpu-faults-dismissed": "dismissed the GPU faults",
    "hold-released": "released a hold or quarantine",
    "hold-requested": "set a hold",
    "inventory-accepted": "accepted a smaller inventory",
    "link-made": "created a login link",
    login: "logged in",
    logout: "logged out",
    "machine-identified": "switched the locator light",
    "machine-quarantined": "set a quarantine",
    "node-lost": "reported a failure",
    "node-retired": "stopped recoveries and wakes",
    "off-attested": "confirmed a power-off",
    "peak-corrected": "corrected the peak power draw",
    "problem-accepted": "accepted a problem",
    refused: "was denied access",
    reload: "reloaded the configuration",
    "replacement-accepted": "accepted a new mainboard",
    "run-cancel-requested": "stopped a run",
    "run-resume-requested": "reported the outcome of a paused run",
    "session-revoked": "revoked a session",
    "trust-changed": "changed the trust level",
  }),
);

function requestText({ data, what }: AuditEntry, operations: Operations): string {
  if (what === "approval-decided") return `${data.approve ? "approved" : "declined"} a request`;
  const operation = operationOf(what.replace(/-requested$/, ""), operations);
  return actions.get(what) ?? (operation ? `requested ${operation}` : `sent the event ${what}`);
}

/** What an entry's sender did, to follow their name. A site's own events and functions keep their names. */
export function auditText(entry: AuditEntry, operations: Operations): string {
  const { data, kind, machine, what } = entry;
  const subject = machine && `for ${machine}`;
  if ((kind !== "run" && kind !== "automatic") || data.status === undefined) return joined([requestText(entry, operations), subject], " ");
  const status = statuses[data.status as keyof typeof statuses] ?? String(data.status);
  return joined([`ran ${operationOf(what, operations) ?? `the function ${what}`}`, subject, `(${status.toLowerCase()})`], " ");
}
