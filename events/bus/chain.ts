// Where an event comes from: whether a person ordered it, and which functions it has passed through.
import type { CloudEvent } from "../catalogue/define-event.ts";

/** The part of an envelope that says this. Only the runtime writes it. */
export type Provenance = Pick<
  CloudEvent<unknown>,
  "lsapproved" | "lsauto" | "lschain" | "lschanged" | "lsdepth" | "lsinvoked" | "lsrole" | "lssince"
>;

/** The person who ordered an event, if any. Decide by this: `lsactor` also names programs, and people whose command a hook reacts to. */
export const orderedBy = ({ lsactor, lsauto }: Pick<CloudEvent<unknown>, "lsactor" | "lsauto">): string | undefined =>
  lsauto ? undefined : lsactor;

/** One function of a chain. Each is listed once, so the chain of a periodic function does not grow. */
export interface Link {
  readonly function: string;
  /** The function's second run in the chain, if it had one. All later runs of one loop share it. */
  readonly repeatedBy?: string;
}

/** The links of an event's chain, ordered by each function's latest run. */
export function linksOf({ lschain }: Provenance): Link[] {
  return (lschain?.split(",") ?? []).map((link) => {
    const [id = "", repeatedBy] = link.split("@");
    return { function: decodeURIComponent(id), ...(repeatedBy && { repeatedBy }) };
  });
}

/** The ids of the functions that an event has passed through, the latest last. */
export const functionsIn = (event: Provenance): string[] => linksOf(event).map((link) => link.function);

/** The chain of the events that a run causes. It is text, because CloudEvents allows no lists in attributes. */
export function extendChain(event: Provenance, id: string, run: string): string {
  const links = linksOf(event);
  const earlier = links.find((link) => link.function === id);
  const own: Link = { function: id, ...(earlier && { repeatedBy: earlier.repeatedBy ?? run }) };
  return [...links.filter((link) => link !== earlier), own]
    .map((link) => `${encodeURIComponent(link.function)}${link.repeatedBy ? `@${link.repeatedBy}` : ""}`)
    .join(",");
}
