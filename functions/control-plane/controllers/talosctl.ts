import type { Machine } from "#adapters/inventory/port.ts";
import { type Command, program } from "#events";

/** A `talosctl` command for one machine. */
export const talosctl = ({ address, node }: Machine, ...words: readonly string[]): Command =>
  program("talosctl", "-n", address ?? node, ...words);
