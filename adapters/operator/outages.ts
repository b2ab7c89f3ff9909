import type { DiagnosisCode } from "./diagnosis.ts";

/** Why a machine was down: the code of its diagnosis, or a cause that only the outage log knows. */
export type OutageCause = DiagnosisCode | "restarted" | "power-failure" | "repair" | "failed-run" | "run" | "maintenance" | "announced";

/** What a crash has left behind. `line` and `signature` quote the kernel, so they never go to chat. */
export interface CrashEvidence {
  readonly source: string;
  readonly line: string;
  /** The same for crashes of the same kind, on any machine. */
  readonly signature: string;
}

/** Who ended an outage. `itself` includes manual work that Lightsout cannot see. */
export interface OutageEnder {
  readonly kind: "lightsout" | "person" | "itself";
  /** The person who requested or approved the run. */
  readonly name?: string | undefined;
  readonly run?: string | undefined;
}

/** The software of a machine, as its Node reports it. */
export interface NodeVersions {
  readonly os: string;
  readonly kubelet: string;
}
