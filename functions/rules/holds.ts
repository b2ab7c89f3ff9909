import type { NodeView } from "#adapters/cluster/port.ts";
import type { Hold, NodeHold } from "#events";

/** Describes a hold: who set it, what it covers, until when, and why. */
export const holdText = ({ by, name, reason, scope, until }: Hold): string =>
  `held by ${by} (${scope} ${name}${until === undefined ? "" : `, until ${until}`}): ${reason}`;

/** An RFC 3339 timestamp. Text that `Date` would only guess at is not accepted: a hold must not end because of a guess. */
const moment = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}(:\d{2}(\.\d+)?)?(Z|[+-]\d{2}:\d{2})$/;

/** Describes the hold on a Node at `now` (wall clock milliseconds) by its annotations. `undefined` if there is no hold or it has ended. */
export function annotationText(hold: NodeHold | undefined, now: number): string | undefined {
  if (hold === undefined) return undefined;
  const { reason, until } = hold;
  const text = `lightsout.dev/hold=${reason}`;
  if (until === undefined) return text;
  const end = moment.test(until) ? Date.parse(until) : Number.NaN;
  if (Number.isNaN(end)) return `${text}, without an end: lightsout.dev/hold-until=${until} is not a time such as 2026-01-31T18:00:00Z`;
  return end > now ? `${text} until ${until}` : undefined;
}

/** The reason for which a Node, as read just now, holds its machine; `undefined` if it does not. */
export function heldByNode(node: NodeView | undefined, now: number): string | undefined {
  const annotation = annotationText(node?.hold, now);
  return node && annotation && `Node ${node.name} is annotated ${annotation}`;
}

/**
 * The reason for which a machine is held while the cluster does not answer, from what was last seen on its Node; `undefined` if it is not
 * held.
 */
export function heldAsLastSeen(machine: string, seen: NodeHold | undefined, now: number): string | undefined {
  const annotation = annotationText(seen, now);
  return (
    annotation &&
    `the cluster does not answer, and its Node was last seen with the annotation ${annotation}. If that no longer applies: lightsout release ${machine}`
  );
}
