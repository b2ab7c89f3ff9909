import { type BaselineKind, type BaselineRow, baselineKinds } from "#adapters/operator/port.ts";
import type { Baseline, Expected, Reading } from "../../../shared/rules/baseline/baseline.ts";
import { amountText, lossText } from "./kinds.ts";

export const notReady = "its Node is not Ready";

function whyUnknown(kind: BaselineKind, reading: Reading | undefined): string | undefined {
  if (!reading) return notReady;
  if (reading.read.includes(kind)) return undefined;
  const skipped = kind === "gpus" ? "its Node is closed to GPU pods" : "its Node is cordoned";
  return reading.unread.find((failure) => failure.kind === kind)?.why ?? skipped;
}

function rowOf(item: Expected, unknown: string | undefined): BaselineRow {
  const row = { kind: item.kind, name: item.name, expected: amountText(item) };
  if (unknown !== undefined) return { ...row, state: "unknown", detail: item.loss ? `${unknown}; last seen: ${lossText(item)}` : unknown };
  return item.loss ? { ...row, state: "missing", detail: lossText(item) } : { ...row, state: "ok" };
}

/** The state of every item of a baseline that was just compared with `reading`. */
export function baselineRows({ ignored = [], items }: Baseline, reading: Reading | undefined): BaselineRow[] {
  return baselineKinds.flatMap((kind): BaselineRow[] => {
    if (ignored.includes(kind)) return [];
    const rows = items.filter((item) => item.kind === kind).map((item) => rowOf(item, whyUnknown(kind, reading)));
    const failure = reading?.unread.find((unread) => unread.kind === kind);
    return failure && rows.length === 0 ? [{ kind, name: kind, expected: "", state: "unknown", detail: failure.why }] : rows;
  });
}
