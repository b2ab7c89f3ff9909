import type { Guard, Precedence } from "../../runs/function.ts";
import type { SharedTimer } from "../../util/clock.ts";
import type { RuntimeContext } from "../context.ts";
import type { OrphanScan } from "./orphan-scan.ts";

/** For each function, the functions that it takes a machine over from. */
export type PrecedenceTable = Readonly<Record<string, readonly string[]>>;

/** @deprecated Use `RuntimeContext`. This is that context, with the names of the first release in addition to the current ones. */
export interface Office extends RuntimeContext {
  /** If the worker was given a precedence table, the rows of the table are properties of this function. */
  readonly precedence: Precedence & PrecedenceTable;
  readonly search: { wanted(): void; saw(worker: string): void; starts(living: ReadonlySet<string>): boolean };
  readonly watch: SharedTimer;
  readonly telling: SharedTimer;
}

/** Converts a precedence table to a function. The function keeps the table's rows as its properties. */
export function precedenceOf(table: PrecedenceTable): Precedence {
  const precedence: Precedence = (by, holder) => table[by.function]?.includes(holder.function) ?? false;
  return Object.defineProperties(precedence, Object.getOwnPropertyDescriptors(table));
}

export function officeOf(runtime: Omit<RuntimeContext, "guards">, guards: readonly Guard[], orphans: OrphanScan): Office {
  return {
    ...runtime,
    guards,
    precedence: runtime.precedence as Office["precedence"],
    search: { wanted: orphans.request, saw: orphans.saw, starts: orphans.isDue },
    watch: runtime.workTimer,
    telling: runtime.indexTimer,
  };
}
