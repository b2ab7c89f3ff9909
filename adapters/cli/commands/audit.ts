import { type Command, Option } from "commander";
import { auditKinds } from "#adapters/operator/audit.ts";
import type { AuditEntry, AuditPage } from "#adapters/operator/port.ts";
import { harmlessJson, milliseconds, readDuration } from "#plain";
import { Failure } from "../failure.ts";
import { type Line, table } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { valueText } from "../values.ts";

const columns = ["seq", "at", "kind", "who", "door", "what", "machine"] as const;

/** `audit`: shows or exports who did what. */
export function auditCommand(program: Command, shell: Shell): void {
  const time = (text: string) => timeOf(text, shell.clock.now());
  program
    .command("audit")
    .description("show who did what, and what Lightsout did automatically; newest last")
    .option("--who <name>", "only entries for this user or token")
    .option("--door <door>", "only entries from this interface, such as http or nats")
    .addOption(new Option("--kind <kind>", "only entries of this kind").choices(auditKinds))
    .option("--what <what>", "only this event or function, such as power-cycle or login")
    .option("--machine <machine>", "only about this machine")
    .option("--since <time>", "the start time: 2027-06-30, 2027-06-30T18:00Z, or 12h for 12 hours ago", time)
    .option("--until <time>", "only before this time", time)
    .option("--after <seq>", "only entries with a higher number", wholeNumber)
    .option("--before <seq>", "only entries with a lower number", wholeNumber)
    .option("--limit <count>", "how many recent entries to show (default: 50, or all with --format)", wholeNumber)
    .addOption(new Option("--format <format>", "export the entries in this format").choices(["jsonl", "csv"]))
    .action(
      shell.action(async ({ format, limit, ...filter }: Record<string, string>) => {
        if (format && shell.json)
          throw new Failure("usage", "--format and --json cannot be used together", { hint: "Use only one of them" });
        const { entries, next } = await readPages(shell, filter, Number(limit ?? (format ? Number.POSITIVE_INFINITY : 50)));
        if (format) for (const line of format === "csv" ? csv(entries) : entries.map(json)) shell.hooks.out(line);
        else shell.show({ entries, next }, () => shown(entries, next));
        return "ok";
      }),
    );
}

/** Oldest first. Nothing is printed until all pages are read, so that a failed export leaves no gap in a file. */
async function readPages({ client }: Shell, filter: Record<string, string>, most: number): Promise<AuditPage> {
  const entries: AuditEntry[] = [];
  const query = new URLSearchParams(filter);
  for (;;) {
    query.set("limit", String(Math.min(1000, most - entries.length)));
    const page = await client.get<AuditPage>(`/v1/audit?${query}`);
    entries.push(...page.entries);
    if (page.next === undefined || entries.length >= most) return { entries: entries.reverse(), next: page.next };
    query.set("before", String(page.next));
  }
}

function shown(entries: readonly AuditEntry[], next: number | undefined): Line[] {
  if (entries.length === 0) return ["No entries"];
  const heads = ["SEQ", "AT", "KIND", "WHO", "VIA", "WHAT", "MACHINE", "DETAIL"];
  const rows = entries.map((entry) => [...cellsOf(entry), valueText(entry.data)]);
  return [...table(heads, rows, { spare: ["VIA", "KIND"] }), ...(next === undefined ? [] : [`See older ones with --before ${next}`])];
}

const json = (value: unknown) => harmlessJson(JSON.stringify(value));
const cellsOf = (entry: AuditEntry) => columns.map((column) => String(entry[column] ?? ""));

const csv = (entries: readonly AuditEntry[]) =>
  [[...columns, "data"], ...entries.map((entry) => [...cellsOf(entry), json(entry.data)])].map((row) => row.map(quoted).join(","));

/** Quotes as RFC 4180 does. An apostrophe keeps spreadsheets from running a cell as a formula. */
function quoted(cell: string): string {
  const text = /^\s*[=+\-@]/.test(cell) ? `'${cell}` : cell;
  return /[",;]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function timeOf(text: string, now: number): string {
  const ago = readDuration(text);
  const at = new Date(ago ? now - milliseconds(ago) : /^\d{4}-\d\d-\d\d/.test(text) ? text : Number.NaN);
  if (!Number.isNaN(at.getTime())) return at.toISOString();
  throw new Failure("usage", `"${text}" is neither a time nor a duration`, {
    hint: "Use a value such as 2027-06-30, 2027-06-30T18:00Z or 12h",
  });
}

function wholeNumber(text: string): string {
  if (/^(0|[1-9]\d{0,14})$/.test(text)) return text;
  throw new Failure("usage", `"${text}" is not a whole number`, { hint: "Use a number such as 100" });
}
