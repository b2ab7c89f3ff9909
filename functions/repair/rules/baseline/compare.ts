import { type Baseline, type Expected, type Item, isIgnored, type Loss, type Reading } from "../../../shared/rules/baseline/baseline.ts";
import { areGpusSettled, isGpuItem, withGpuSetup } from "../../../shared/rules/baseline/gpus.ts";
import { kinds } from "./kinds.ts";

/** Plugins and links need time after a boot. Less than the controller's period, so that the next comparison confirms a loss. */
const confirmMs = 4 * 60_000;
/** Keeps a record small, whatever a machine reports. */
const maxItems = 512;

const keyOf = ({ id, kind }: Item): string => `${kind} ${id}`;

function isLess({ amount, kind }: Item, { amount: expected }: Item): boolean {
  if (amount === undefined || expected === undefined) return amount === 0;
  return amount < expected - (kinds[kind].tolerance?.(expected) ?? 0);
}

function lossOf(known: Loss | undefined, left: number | null, boot: string, now: number): Loss {
  if (!known || (!known.isConfirmed && known.boot !== boot)) return { left, since: now, boot };
  return { ...known, left, ...(now - known.since >= confirmMs && { isConfirmed: true }) };
}

/** Records the losses that a reading shows, and with `learns` also the gains. No item is removed without a replacement. */
export function compare(stored: Baseline, reading: Reading, { learns, now }: { readonly learns: boolean; readonly now: number }): Baseline {
  const baseline = withGpuSetup(stored, reading, now);
  const found = new Map(reading.items.map((item) => [keyOf(item), item]));
  const known = new Set(baseline.items.map(keyOf));
  const added = reading.items.filter((item) => item.amount !== 0 && !known.has(keyOf(item)) && !isIgnored(baseline, item));

  /**
   * A device that was swapped, or that a new kernel identifies differently, is not a loss. The smallest new device of the same kind that is
   * at least as large replaces it.
   */
  const takeReplacement = (gone: Item): Item | undefined => {
    const fitting = added.filter((item) => item.kind === gone.kind && kinds[item.kind].device && !isLess(item, gone));
    const [smallest] = fitting.sort((one, other) => (one.amount ?? 0) - (other.amount ?? 0));
    return smallest && added.splice(added.indexOf(smallest), 1)[0];
  };

  const items = baseline.items.map(({ loss, ...expected }): Expected => {
    if (!reading.read.includes(expected.kind)) return loss?.isConfirmed ? { ...expected, loss } : expected;
    const item = found.get(keyOf(expected)) ?? takeReplacement(expected);
    if (!item) return { ...expected, loss: lossOf(loss, null, reading.boot, now) };
    const same = { ...expected, id: item.id, name: item.name };
    if (isLess(item, expected)) return { ...same, loss: lossOf(loss, item.amount ?? 0, reading.boot, now) };
    // An unknown speed does not show that a slow link is fast again.
    if (item.amount === undefined && loss?.left) return { ...same, loss };
    return learns && (expected.amount === undefined || isLess(expected, item)) ? item : same;
  });
  if (learns) items.push(...added.filter((item) => !isGpuItem(item) || areGpusSettled(baseline, now)));
  return withUnread({ ...baseline, items: items.slice(0, maxItems) }, reading, now);
}

/** Records the kinds that could not be read. Keeps the first error of a series, because the error text may differ each time. */
function withUnread({ unread: before = [], ...baseline }: Baseline, { boot, unread }: Reading, now: number): Baseline {
  const relevant = unread
    .filter(({ kind }) => baseline.items.some((item) => item.kind === kind))
    .map((failure) => before.find((old) => old.kind === failure.kind && old.boot === boot) ?? { ...failure, since: now, boot });
  return relevant.length > 0 ? { ...baseline, unread: relevant } : baseline;
}

/** Makes a reading the baseline. Kinds that were not read stay as they are. */
export function accept(baseline: Baseline, reading: Reading, now: number): Baseline {
  const items = baseline.items.filter((item) => !reading.read.includes(item.kind));
  return compare({ ...baseline, items, cards: undefined, acceptedAt: now }, reading, { learns: true, now });
}

/** Replaces the list of kinds and items that are not compared, and forgets their items. */
export function withIgnored(stored: Baseline, ignored: readonly string[]): Baseline {
  const baseline = { ...stored, ignored };
  return { ...baseline, items: baseline.items.filter((item) => !isIgnored(baseline, item)) };
}

/** Marks the losses that have been reported already, so that the coming change is not blamed for them. */
export function beforeChange(baseline: Baseline): Baseline {
  const mark = (item: Expected): Expected =>
    item.loss?.isConfirmed ? { ...item, loss: { ...item.loss, leftBeforeChange: item.loss.left ?? 0 } } : item;
  return { ...baseline, items: baseline.items.map(mark) };
}

/** Whether an item was lost, or reduced further, since `beforeChange`. */
export function isNewLoss({ loss, ...item }: Expected): boolean {
  if (loss?.leftBeforeChange === undefined) return loss !== undefined;
  return isLess({ ...item, amount: loss.left ?? 0 }, { ...item, amount: loss.leftBeforeChange });
}
