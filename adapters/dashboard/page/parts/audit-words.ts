import type { AuditEntry } from "../../../operator/port.ts";
import { joined, statuses } from "../words.ts";

/** Operations, by the id of a built-in function, or by the type of an event without its `-requested`. */
const operations = new Map(
  Object.entries({
    "baseline-accept": "a baseline update",
    "battery-back": "a start after a power failure",
    "battery-off": "a shutdown to save battery",
    "bmc-restart": "a BMC restart",
    bootstrap: "a cluster bootstrap",
    check: "a check",
    "cold-start": "a cold start",
    "component-upgrade": "a Kubernetes component upgrade",
    "config-apply": "a configuration change",
    "config-rollout": "a configuration rollout",
    "control-plane-lost": "a control plane recovery",
    "csr-approver": "a certificate approval",
    "drift-check": "a drift check",
    "drift-repair": "a drift correction",
    drill: "a drill",
    "drill-each": "a series of drills",
    drills: "a series of drills",
    "end-eviction": "an uncordon after an early eviction",
    "evict-early": "an early eviction",
    "etcd-bootstrap": "an etcd bootstrap",
    "etcd-restore": "an etcd restore",
    "etcd-snapshot": "an etcd snapshot",
    "firmware-rollout": "a firmware rollout",
    "firmware-update": "a firmware update",
    "gpu-dismiss": "a dismissal of GPU faults",
    "gpu-fault": "a GPU fault assessment",
    "gpu-release": "a GPU release",
    "gpu-repair": "a GPU repair",
    "gpu-repair-now": "a GPU repair",
    install: "an installation",
    "kubernetes-upgrade": "a Kubernetes upgrade",
    "late-return": "a return to service",
    "machine-reboot": "a reboot",
    "node-lost": "a recovery",
    "power-cycle": "a power cycle",
    "power-off": "a power-off",
    "power-on": "a power-on",
    "quorum-lost": "a quorum recovery",
    "reboot-request": "an NVSentinel reboot",
    rebuild: "a rebuild",
    recover: "a recovery",
    "recover-each": "a series of recoveries",
    recoveries: "a series of recoveries",
    recovery: "a recovery",
    removal: "a removal",
    remove: "a removal",
    repair: "a repair",
    "repair-now": "a repair",
    "restart-bmc": "a BMC restart",
    revive: "an outlet power cycle",
    rollout: "a Talos rollout",
    "scale-up": "a scale-up",
    sleep: "a sleep",
    untaint: "a taint removal",
    upgrade: "a Talos upgrade",
    wake: "a wake",
  }),
);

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

function requestText({ data, what }: AuditEntry): string {
  if (what === "approval-decided") return `${data.approve ? "approved" : "declined"} a request`;
  const operation = operations.get(what.replace(/-requested$/, ""));
  return actions.get(what) ?? (operation ? `requested ${operation}` : `sent the event ${what}`);
}

/** What an entry's sender did, to follow their name. A site's own events and functions keep their names. */
export function auditText(entry: AuditEntry): string {
  const { data, kind, machine, what } = entry;
  const subject = machine && `for ${machine}`;
  if ((kind !== "run" && kind !== "automatic") || data.status === undefined) return joined([requestText(entry), subject], " ");
  const status = statuses[data.status as keyof typeof statuses] ?? String(data.status);
  return joined([`ran ${operations.get(what) ?? `the function ${what}`}`, subject, `(${status.toLowerCase()})`], " ");
}
