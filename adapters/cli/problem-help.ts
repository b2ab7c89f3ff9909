import { findProblemHelp, helpLines, helpSections, problemHelp } from "#events/problems/help/mod.ts";
import { Failure } from "./failure.ts";
import type { Line } from "./layout.ts";
import type { Shell } from "./shell.ts";
import { paint } from "./text.ts";

/** `help problem [kind]`: prints a troubleshooting entry, or lists the kinds. It needs no server. */
export function showProblemHelp(shell: Shell, kind: string | undefined): void {
  if (kind === undefined) {
    const sections = Object.entries(helpSections).flatMap(([heading, kinds]) => ["", `${heading}:`, `  ${Object.keys(kinds).join(", ")}`]);
    shell.show(problemHelp, () => ["Usage: lightsout help problem <kind>", ...sections]);
    return;
  }
  const help = findProblemHelp(kind);
  if (!help) throw new Failure("usage", `unknown kind of problem '${kind}'`, { hint: "List the kinds with: lightsout help problem" });
  shell.show(help, () => helpLines(help, commandLine));
}

/** A command is never wrapped, so that it can be copied. */
function commandLine(command: string): Line {
  return () => [`    ${paint("cyan", command)}`];
}
