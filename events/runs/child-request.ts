import { isObject } from "../util/json.ts";
import type { Fact } from "./journal.ts";

/** The child run that a step has started. Releases up to 0.5.0 did not record `machine`. Only `step.invoke` records its data's `digest`. */
export type Child = { readonly run: string; readonly function: string; readonly machine?: string; readonly digest?: string };

/** The suffix of the name of the step that records the child run. */
export const requestSuffix = ": request";

export const isRequest = <Item extends Fact>(entry: Item): entry is Item & { readonly is: "done"; readonly result: Child } =>
  entry.is === "done" && entry.step.endsWith(requestSuffix) && isObject(entry.result) && "function" in entry.result;
