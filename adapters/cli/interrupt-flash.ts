import { Option } from "commander";
import { Failure } from "./failure.ts";
import type { SelectOptions } from "./orders.ts";

export interface FlashOptions {
  readonly interruptFlash?: string;
}

export const interruptFlashOption = (): Option =>
  new Option("--interrupt-flash <name>", "interrupt the stuck firmware flash with this name; this can destroy the board");

/** Flashes on different machines often have the same name, so one confirmation must not cover several machines. */
export function requireOneFlash(flash: string | undefined, names: readonly string[], { pool, rack }: SelectOptions): void {
  if (flash !== undefined && (names.length > 1 || (pool ?? rack) !== undefined))
    throw new Failure("usage", "--interrupt-flash is for one machine", { hint: "Specify one machine, without --pool or --rack" });
}
