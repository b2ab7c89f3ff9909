// Finds the line of a kernel log that best explains a crash. The result is only shown and counted, never acted on, because a workload can
// print such text too.

/** A line that explains a crash. */
export interface TellingLine {
  readonly line: string;
  /** The line without addresses and counters, so that the same crash has the same signature on every machine. */
  readonly signature: string;
  /** The lower the rank, the better the line explains the crash. */
  readonly rank: number;
}

/** Lines of a dying kernel. An oops comes before the panic "Fatal exception", which only says that there was one. */
const fatal: readonly RegExp[] = [
  /Kernel panic - not syncing: (?!Fatal exception)/,
  /BUG: (kernel NULL pointer|unable to handle)|kernel BUG at|general protection fault(, |: )|Unable to handle kernel|divide error: /,
  /Oops: /,
  /Kernel panic/i,
];

/** Lines that often precede a hang or a reset. */
const warnings: readonly RegExp[] = [
  /\bBUG: |Watchdog detected hard LOCKUP|rcu_\w+ (self-)?detected stall/,
  /\[Hardware Error\]|AER: (Multiple )?Uncorrect|critical temperature reached|HARDWARE PROTECTION/,
  /NVRM: (Xid|.{0,80}fallen off the bus)|amdgpu.{0,80}(ring \S+ timeout|GPU reset)|GPU HANG/,
  /Detected Hardware Unit Hang|NETDEV WATCHDOG|mlx5_core.{0,120}(timeout|health compromised)/,
  /nvme\d+: (controller is down|I\/O .{0,80}timeout)|I\/O error, dev|XFS .{0,120}[Ss]hut(ting)? down/,
  /Out of memory: Kill|task \S+ blocked for more than/,
];

const patterns: readonly RegExp[] = [...fatal, ...warnings];

/** The rank of a line that matches no pattern. */
export const lowestRank: number = patterns.length;

export const isFatal = (line: string): boolean => fatal.some((pattern) => pattern.test(line));

/**
 * Returns the first line with the best rank. The text starts at the match, so that a viewer does not see what the console printed earlier
 * on that line.
 */
export function findTellingLine(lines: readonly string[]): TellingLine | undefined {
  for (const [rank, pattern] of patterns.entries()) {
    const index = lines.findIndex((line) => pattern.test(line));
    const found = lines[index];
    if (found === undefined) continue;
    const text = found.slice(found.search(pattern)).replace(/ \]---$/, "");
    const place = rank > 0 && isFatal(text) ? faultingFunction(lines.slice(index)) : "";
    return { line: `${text}${place}`, signature: `${signatureOf(text)}${place}`, rank };
  }
  return undefined;
}

/**
 * Names the function that crashed, because two null pointer dereferences are the same crash only if they are in the same function. x86
 * prints the function after `RIP`, and Arm after `pc`.
 */
function faultingFunction(trace: readonly string[]): string {
  const [, name, module = ""] = /(?:RIP: 0010:|pc : )([\w.]+)\+\S+( \[\w+\])?/.exec(trace.join("\n")) ?? [];
  return name === undefined ? "" : ` in ${name}${module}`;
}

/** Replaces addresses and counters with `#`. The number of an NVIDIA Xid identifies the kind of error, so that number is kept. */
export function signatureOf(line: string): string {
  const xid = /^NVRM: Xid \([^)]*\): (\d+)/.exec(line);
  return xid ? `NVRM: Xid ${xid[1]}` : line.replace(/\b(0x[\da-f]+|[\da-f]{8,}|[a-f]*\d[\da-f]*)\b|\d+/gi, "#");
}
