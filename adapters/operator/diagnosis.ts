import type { Action } from "#events";

/** Why a machine that should serve does not. docs/troubleshooting/problems.md#diagnosis-codes describes each. */
export const diagnosisCodes = [
  "node-renamed",
  "address-changed",
  "drive-failed",
  "part-failed",
  "off",
  "maintenance-mode",
  "clock-wrong",
  "configuration-failed",
  "restarting",
  "shutdown-stuck",
  "disk-pressure",
  "node-problem",
  "talos-waits",
  "flapping",
  "runtime-down",
  "service-failed",
  "etcd-unhealthy",
  "talosconfig-expired",
  "not-reporting",
  "kubelet-down",
  "no-node",
  "silent",
  "network-not-ready",
  "memory-pressure",
  "pid-pressure",
  "not-ready",
  "gpus-missing",
  "startup-taint",
] as const;

export type DiagnosisCode = (typeof diagnosisCodes)[number];

/** `network`: a probe of its ports. `history`: what Lightsout has counted. */
export const evidenceSources = ["node", "talos", "bmc", "network", "history"] as const;

/** Something that was observed. */
export interface Clue {
  readonly source: (typeof evidenceSources)[number];
  /** When it happened or was first seen, ISO 8601. */
  readonly at: string;
  /** It may quote the machine. */
  readonly text: string;
}

/** The gentlest means that can mend a cause. `hands`: no restart does. */
export type Remedy = { readonly level: "restart"; readonly service: string } | { readonly level: "reboot" | "power-cycle" | "hands" };

/** The next thing to do. It has a command, manual work, or both. */
export interface NextStep {
  /** A command that is accepted now. */
  readonly command?: string;
  /** The same command, as data. */
  readonly action?: Action;
  /** What a person must do, as a sentence. */
  readonly hands?: string;
}

/** Why a machine that should serve does not, and what to do about it. */
export interface Diagnosis {
  readonly code: DiagnosisCode;
  /** The service, condition, taint or kind of part, where the code leaves that open. */
  readonly subject?: string;
  /** The code and the subject as a clause, such as `the container runtime is down`. */
  readonly summary: string;
  /** Stays the same, whatever the code, until the machine has served for half an hour. So a Node that flaps has one cause. */
  readonly cause: string;
  /** When that cause began. ISO 8601. */
  readonly causeSince: string;
  /** Only while it serves between outages: when it last failed. ISO 8601. */
  readonly failedLastAt?: string;
  /** Since when it does not serve, or since when it flaps. ISO 8601. */
  readonly since: string;
  /** False while the trouble is short and may pass, as during a boot, or the machine is not examined yet. Nothing acts on it then. */
  readonly lasting: boolean;
  /** That of the cause comes first. */
  readonly evidence: readonly Clue[];
  readonly next: NextStep;
  /** Absent if it is no matter for a repair: a silent machine is recovered, and one that is off needs a person's word. */
  readonly remedy?: Remedy;
  /** False if its kubelet or its runtime cannot stop pods, so that a drain would not end. */
  readonly podsCanEnd: boolean;
}

/** The cause with its first evidence, as a clause. */
export const causeText = ({ evidence: [first], summary }: Diagnosis): string => (first ? `${summary} (${first.text})` : summary);

/** The next step, in one line. */
export const nextText = ({ command, hands }: NextStep): string => [hands, command].filter((part) => part !== undefined).join(": ");
