import type { Entry, StepTitle, StepTitles } from "#events";
import { outletLabel } from "./outlets.ts";

/** Titles by stored step name. A name may contain the placeholders below, which its title quotes as `$1`, `$2` and so on. */
type Titles = Readonly<Record<string, string>>;

/** The titles of one feature. Keep the entry of a step that no longer exists, because old journals still contain it. */
export interface TitleTable {
  /** Steps that an operator would put in a runbook, and every step that changes a machine or its Node. */
  readonly shown: Titles;
  /** Steps that are shown together with their result. Do not list a step here if the approval request after it describes the result. */
  readonly withResult?: Titles;
  /** Steps that are hidden unless they fail, wait, take long, ask for approval or complete a pending cleanup. */
  readonly bookkeeping: Titles;
  /** Names that consist of another `{step}` and a prefix or suffix. They are shown or hidden like that step. */
  readonly variants?: Titles;
}

/** The pattern of each placeholder. `{step}` matches only a step name that has its own title, and is replaced by that title. */
const placeholders: Readonly<Record<string, string>> = {
  "{name}": "(\\S+)",
  "{number}": "(\\d+)",
  "{label}": "([^:]+)",
  "{text}": "(.+?)",
  "{outlet}": "(.+?)",
  "{step}": "(.+)",
};
const placeholder = /\{\w+\}/g;

type Flags = Omit<StepTitle, "title">;

const flagsOf: Readonly<Record<keyof TitleTable, Flags | undefined>> = {
  variants: undefined,
  shown: { rawResult: true },
  withResult: {},
  bookkeeping: { bookkeeping: true, rawResult: true },
};

interface Pattern {
  readonly expression: RegExp;
  /** The index of `{step}` among the placeholders, or -1. */
  readonly inner: number;
  /** The index of `{outlet}` among the placeholders, or -1. */
  readonly outlet: number;
  readonly title: string;
  readonly flags: Flags | undefined;
}

function patternOf(name: string, title: string, flags: Flags | undefined): Pattern {
  const source = name.replace(/[.*+?^$()|[\]\\]/g, "\\$&").replace(placeholder, (found) => placeholders[found] ?? found);
  const indexOf = (wanted: string): number => name.match(placeholder)?.indexOf(wanted) ?? -1;
  return { expression: new RegExp(`^${source}$`), inner: indexOf("{step}"), outlet: indexOf("{outlet}"), title, flags };
}

/** A name that starts with a capital letter is its own title, so a new step needs an entry only to be hidden or shown with its result. */
export const ownTitle: StepTitles = (step) => (/^[A-Z]/.test(step) ? { title: step, ...flagsOf.shown } : undefined);

/** Returns a lookup in these tables. Exact names have priority; patterns are tried in order, variants first, and then `otherwise`. */
export function createTitleLookup(tables: readonly TitleTable[], otherwise?: StepTitles): StepTitles {
  const exact = new Map<string, StepTitle>();
  const patterns: Pattern[] = [];
  for (const kind of Object.keys(flagsOf) as (keyof TitleTable)[]) {
    for (const [name, title] of tables.flatMap((table) => Object.entries(table[kind] ?? {}))) {
      if (name.includes("{")) patterns.push(patternOf(name, title, flagsOf[kind]));
      else exact.set(name, { title, ...flagsOf[kind] });
    }
  }

  function byPattern(step: string, journal: readonly Entry[]): StepTitle | undefined {
    for (const { expression, flags, inner, outlet, title } of patterns) {
      const parts = expression.exec(step)?.slice(1);
      if (!parts) continue;
      const wrapped = inner < 0 ? undefined : lookUp(parts[inner] ?? "", journal);
      if (wrapped) parts[inner] = wrapped.title;
      else if (inner >= 0) continue;
      if (outlet >= 0) parts[outlet] = outletLabel(parts[outlet] ?? "", journal);
      return { ...(flags ?? wrapped), title: title.replace(/\$(\d)/g, (_, number: string) => parts[Number(number) - 1] ?? "") };
    }
    return undefined;
  }

  const lookUp: StepTitles = (step, journal = []) => exact.get(step) ?? byPattern(step, journal) ?? otherwise?.(step);
  return lookUp;
}
