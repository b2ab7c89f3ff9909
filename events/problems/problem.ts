import type { ProblemKind } from "./kinds.ts";
import type { Advice } from "./suggestion.ts";

/** `urgent` cannot wait for the morning, `normal` can, `news` need only be read. */
export type Severity = "urgent" | "normal" | "news";

/** The most severe first. */
export const severities: readonly Severity[] = ["urgent", "normal", "news"];

/** The machines that have the same fault. */
export interface FaultGroup {
  readonly key: string;
  readonly machines: readonly string[];
}

/** Something that needs a person. Code decides by its kind, machines and commands; its sentences are only shown. */
export interface Problem extends Advice {
  readonly kind: ProblemKind;
  /** Tells problems of one kind apart: a machine, a place, a run or the code of a cause. It stays the same while the problem lasts. */
  readonly subject?: string;
  readonly severity: Severity;
  /** The affected machines. A problem that many machines share is reported once. */
  readonly machines: readonly string[];
  /** One sentence that describes the problem. */
  readonly what: string;
  /** The cause, as it was observed. */
  readonly why?: string;
  /** The kinds of parts that have failed, such as `drive`, if it is about nothing else. Problems about the same part notify once. */
  readonly parts?: readonly string[] | undefined;
  /** The run that waits for an answer. */
  readonly run?: string;
  /** The run whose approval request is about this problem. The request's entry names this problem's machines too. */
  readonly askedBy?: string;
  /** ISO 8601. Default: when it was first listed. */
  readonly since?: string;
  /** How long it must last without a break before it is listed. Default 0. */
  readonly afterMs?: number;
  /** What `lightsout accept` would accept. Set by `acceptableProblems`. */
  readonly faults?: readonly FaultGroup[];
}

/** Returns the current problems. If it rejects, or returns `undefined` because it cannot know yet, its entries stay as they are. */
export type ProblemSource = () => Promise<readonly Problem[] | undefined>;

/** The id of a problem's entry on the attention list. */
export const problemId = ({ kind, subject }: Pick<Problem, "kind" | "subject">): string =>
  subject === undefined ? kind : `${kind}/${subject}`;
