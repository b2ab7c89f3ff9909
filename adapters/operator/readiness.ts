import type { AttentionEntry, ControllerHealth, RunSummary } from "#events";

/** What Lightsout would do if a machine hung now. */
export const readinessStates = ["recover", "ask", "observe", "blocked", "unknown"] as const;

export type ReadinessState = (typeof readinessStates)[number];

/** Why a machine is not protected: a person's choice, a limit of its declared hardware, a short wait, or a fault. */
export const readinessClasses = ["chosen", "limit", "wait", "fault"] as const;

export type ReadinessClass = (typeof readinessClasses)[number];

/** The recovery readiness of one machine. Only `recover` has no code, class and reason. */
export interface Readiness {
  readonly state: ReadinessState;
  /** The cause, for programs: the name or code of a guard, or a dependency such as `bmc-login`. docs/how-to/check-readiness.md lists them. */
  readonly code?: string;
  /** Only a fault needs attention. A wait that does not end becomes one. */
  readonly class?: ReadinessClass;
  readonly reason?: string;
}

/** Machines with the same state, code and class. `reason` is that of the first. */
export interface ReadinessGroup extends Readiness {
  readonly machines: readonly string[];
}

/** The whole site on one screen. A part that cannot be read is absent. */
export interface SiteStatus {
  readonly site: string;
  /** By the server's clock, ISO 8601. */
  readonly now: string;
  /** Whether everything was verified, and nothing is wrong. */
  readonly ok: boolean;
  /** The most important finding, and how many serving machines are not protected. */
  readonly summary: string;
  /** `off`: asleep, or powered off on request. The other three counts are of the remaining machines. */
  readonly machines: Readonly<Record<"total" | "serving" | "notServing" | "off" | "unknown", number>>;
  readonly readiness: Readonly<Record<ReadinessState, number>>;
  /** The machines that would not be recovered automatically, the worst first. */
  readonly unprotected: readonly ReadinessGroup[];
  /** The attention list, including questions. */
  readonly problems: readonly AttentionEntry[];
  readonly questions?: number;
  /** The runs that have not finished. */
  readonly runs?: readonly RunSummary[];
  /** The health of the instance that answers. */
  readonly lightsout: {
    readonly version: string;
    readonly store: { readonly ok: boolean; readonly detail: string };
    readonly controllers: readonly (Pick<ControllerHealth, "name" | "state"> & { readonly why?: string })[];
  };
}
