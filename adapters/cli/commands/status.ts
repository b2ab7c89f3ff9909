import type { Command } from "commander";
import type { ReadinessGroup, SiteStatus } from "#adapters/operator/port.ts";
import { humanDuration, listed, runText } from "#plain";
import { useConfig } from "../config-choice.ts";
import { type Line, table } from "../layout.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { attentionLines } from "./attention.ts";

/** `status`: the whole site on one screen. */
export function statusCommand(program: Command, shell: Shell): void {
  program
    .command("status")
    .description("show which machines are in service and protected, open problems, running work, and Lightsout's own health")
    .option("--check", "for monitors: print one line, and exit with 1 if something is wrong or unknown")
    .action(
      shell.action(async ({ check }: { readonly check?: boolean }) => {
        await useConfig(shell, { use: "api" });
        const status = await shell.client.get<SiteStatus>("/v1/status");
        shell.show(status, () => (check ? [() => [checkLine(status)]] : statusLines(status)));
        return check && !status.ok ? "failed" : "ok";
      }),
    );
}

function checkLine({ ok, problems, summary }: SiteStatus): string {
  const unnamed = problems.filter(({ run, what }) => !summary.includes(what) && !(run && summary.includes(run.slice(0, 12))));
  const others = unnamed.filter(({ severity }) => severity !== "news").length;
  return `${ok ? "OK" : "PROBLEM"}: ${summary}${others > 0 ? ` (and ${others} more)` : ""}`;
}

/** How many items of each list fit on a screen. */
const maxItems = 3;

/** Such as `2 ask first, 1 blocked`, without the counts that are 0. */
const counts = (all: Readonly<Record<string, number>>): string[] =>
  Object.entries(all).flatMap(([label, count]) => (count > 0 ? `${count} ${label}` : []));

/** The API reports these machines as `blocked`, but a machine that is meant to be off cannot hang. */
const isOff = ({ code }: ReadinessGroup): boolean => code === "asleep" || code === "off";

function unprotectedCounts({ ask, blocked, observe, unknown }: SiteStatus["readiness"], groups: readonly ReadinessGroup[]): string[] {
  const off = groups.filter(isOff).flatMap(({ machines }) => machines).length;
  return counts({ "more with approval": ask, "only observed": observe, "off or asleep": off, blocked: blocked - off, unknown });
}

/** Each takes only one line, and a large site has several on any day. */
const maxRepairs = 10;

function repairLines(all: NonNullable<SiteStatus["outForRepair"]>, now: string): Line[] {
  if (all.length === 0) return [];
  const cells = all.slice(0, maxRepairs).map(({ machine, serving, since, text }) => {
    const age = since === undefined ? "unknown" : humanDuration(Math.max(1000, Date.parse(now) - Date.parse(since)));
    return [machine, age, serving ? `${text} (still serving)` : text];
  });
  const more = counts({ "more: lightsout status --json": all.length - maxRepairs });
  return ["", paint("bold", "Out for repair"), ...table(["MACHINE", "AGE", "REASON"], cells), ...more];
}

function statusLines({
  lightsout,
  machines,
  now,
  ok,
  outForRepair = [],
  problems,
  questions,
  readiness,
  runs,
  site,
  summary,
  unprotected,
}: SiteStatus): Line[] {
  const { notServing, off, serving, total, unknown } = machines;
  const { controllers, store, version } = lightsout;
  const open = problems.filter(({ severity }) => severity !== "news");
  const isShown = (reason?: string): boolean => open.slice(0, maxItems).some(({ what, why }) => what === reason || why === reason);
  const unlessShown = (reason?: string): string => (isShown(reason) ? "" : `: ${reason}`);
  const failing = controllers.filter(({ state }) => state !== "ok" && state !== "standby").map(({ name, state }) => `${name} ${state}`);
  const field = (label: string, ...parts: readonly string[]): string => `${label.padEnd(9)}  ${parts.join(", ")}`;
  const section = <Item>(title: string, items: readonly Item[], command: string, linesOf: (item: Item) => Line | Line[]): Line[] =>
    items.length === 0
      ? []
      : [
          "",
          paint("bold", title),
          ...items.slice(0, maxItems).flatMap(linesOf),
          ...counts({ [`more: ${command}`]: items.length - maxItems }),
        ];
  return [
    paint(ok ? "bold" : "red", `${site}: ${summary}`),
    "",
    field("Serving", `${serving} of ${total}`, ...counts({ "not serving": notServing, "off or asleep": off, unknown })),
    ...(outForRepair.length > 0 ? [field("Repair", `${outForRepair.length} out for repair`)] : []),
    field("Protected", `${readiness.recover} of ${total}`, ...unprotectedCounts(readiness, unprotected)),
    field("Problems", store.ok ? `${open.length}` : `at least ${Math.max(open.length, 1)}`),
    field("Approvals", `${questions ?? "unknown"}`),
    field("Running", `${runs?.length ?? "unknown"}`),
    field(
      "Lightsout",
      version,
      `store ${store.ok ? "ok" : "failing"}`,
      failing.length === 0 ? "controllers ok" : `controllers: ${listed(failing)}`,
    ),
    ...section("Problems", open, "lightsout attention", (entry) => attentionLines(entry, now)),
    ...repairLines(outForRepair, now),
    ...section(
      "Dependencies on the cluster",
      problems.filter(({ kind, severity }) => kind === "dependency" && severity === "news"),
      "lightsout attention",
      ({ what }) => what,
    ),
    ...section(
      "If a machine hung now",
      unprotected.filter((group) => !isOff(group)),
      "lightsout machines",
      (group) => `${group.state.padEnd(8)}${listed(group.machines)} (${group.code})${unlessShown(group.reason)}`,
    ),
    ...section("Runs", runs ?? [], "lightsout runs", (run) => `${run.status.padEnd(7)} ${runText(run)}${unlessShown(run.reason)}`),
  ];
}
