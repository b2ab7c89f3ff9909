import type { Command } from "commander";
import { gpuModelText, poolText } from "#adapters/operator/capacity-text.ts";
import type { CapacityRow, CapacityView, Saving, UpsRow } from "#adapters/operator/port.ts";
import { humanDuration } from "#plain";
import { segment } from "../client.ts";
import { firstOf, type Line, table } from "../layout.ts";
import { chooseMachines, type GroupOptions } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { between, dayText, paint } from "../text.ts";
import { showList } from "../watch.ts";

type Options = GroupOptions & { readonly all?: boolean; readonly watch?: boolean };

/** More machines than this are grouped, and longer tables are cut. */
const maxRows = 40;

/** `capacity`: shows which machines sleep, why, and what happens next. */
export function capacityCommand(program: Command, shell: Shell): void {
  program
    .command("capacity")
    .description("show which machines are asleep, why, and what happens next; includes GPU use, power draw, savings and batteries")
    .option("--pool <pool>", "only this pool")
    .option("--rack <rack>", "only the machines in this rack, with their power draw and pools")
    .option("--all", `print a line for each machine and cause, even if there are more than ${maxRows}`)
    .option("--watch", "keep running, and print it again when a machine, a cause or a UPS changes its state")
    .action(
      shell.action(async ({ all, watch, ...group }: Options) => {
        if (group.rack !== undefined) await chooseMachines(shell, [], group);
        const query = Object.entries(group).map(([name, value]) => `${name}=${segment(String(value))}`);
        const read = () => shell.client.get<CapacityView>(`/v1/capacity?${query.join("&")}`);
        const most = all ? Number.POSITIVE_INFINITY : maxRows;
        const ignored = ["now", "readyAt", "watts", "gpus", "saved", "charge", "runtimeMs"];
        return showList(shell, watch, { read, ignored, lines: (view) => linesOf(view, most, group) });
      }),
    );
}

const joined = (parts: readonly (string | false | 0 | undefined)[], by = ", ") => parts.filter(Boolean).join(by);
const wattsText = (watts: number | undefined) => (watts === undefined ? undefined : `${Math.round(watts).toLocaleString("en")} W`);

/** Such as `12.4 kWh, worth 3.35`. The price has no currency. */
export const savingText = ({ kWh, money }: Saving): string =>
  joined([
    `${kWh.toLocaleString("en", { maximumFractionDigits: kWh < 1 ? 3 : 1 })} kWh`,
    money !== undefined && `worth ${money.toFixed(2)}`,
  ]);

function linesOf(view: CapacityView, most: number, { rack }: GroupOptions): Line[] {
  const { causes, gpus = [], halted, machines, now, pools, saved, ups, watts } = view;
  const section = (heads: readonly string[], rows: readonly (string | undefined)[][]) =>
    rows.length === 0 ? [] : ["", ...firstOf(rows, most, "--all", (some) => table(heads, some))];
  const drawn = joined([
    watts.now && `${wattsText(watts.now)} now${watts.unmeasured > 0 ? ` (and ${watts.unmeasured} not measured)` : ""}`,
    // A peak is declared or learned, so the present draw can be above it.
    watts.most && watts.most >= (watts.now ?? 0) && `up to ${wattsText(watts.most)} at full load`,
    watts.limit && `power cap ${wattsText(watts.limit)}`,
    watts.perRack && `${wattsText(watts.perRack)} per rack`,
  ]);
  const figures = [drawn && `Draw: ${drawn}`, saved && `Saved by sleep: ${savingText(saved)}`, ...ups.map(upsLine)].flatMap(
    (line) => line || [],
  );
  return [
    ...(halted === undefined ? [] : [paint("red", halted)]),
    ...(pools.length === 0
      ? [
          `No pool${rack === undefined ? "" : ` in rack ${rack}`} has scaling enabled. To let idle machines sleep, set scale.min for a pool in lightsout.yaml`,
        ]
      : []),
    ...pools.map((pool) => paint("bold", poolText(pool))),
    ...gpus.map(gpuModelText),
    ...section(
      ["MACHINE", "POOL", "STATE", "FOR", "DRAW", "WHY", "NEXT", "GPUS USED", "MODEL"],
      (machines.length > most ? grouped(machines) : machines).map(
        ({ airsAt, gpus, name, next, pool, readyAt, since, sleepsAt, state, wakesAt, watts, why }) => [
          ...[name, pools.length === 1 ? undefined : pool, state, since && between(since, now), wattsText(watts), why],
          joined(
            [
              next,
              readyAt && (readyAt > now ? `ready in about ${between(now, readyAt)}` : `${between(readyAt, now)} late`),
              sleepsAt && `sleeps in ${between(now, sleepsAt)}`,
              wakesAt && `timed wake in ${between(now, wakesAt)}`,
              airsAt && `periodic wake ${airsAt > now ? `on ${dayText(Date.parse(airsAt))}` : "is due"}`,
            ],
            "; ",
          ),
          gpus && `${gpus.used ?? "?"} of ${gpus.total}`,
          gpus?.model,
        ],
      ),
    ),
    ...section(
      ["CAUSE", "STATE", "FOR", "ENDS IN", "DETAIL"],
      causes.map(({ cause, detail, since, state, until }) => [
        cause,
        state,
        since && between(since, now),
        until && between(now, until),
        detail,
      ]),
    ),
    ...(figures.length === 0 ? [] : ["", ...figures]),
  ];
}

/** One row for the machines of a pool with the same state, GPU model and next step. The largest groups come first. */
function grouped(machines: readonly CapacityRow[]): CapacityRow[] {
  const nextOf = ({ name, next, sleepsAt }: CapacityRow) =>
    sleepsAt ? (next ?? "idle, so they will sleep") : next?.replaceAll(name, "<machine>");
  const groups = [...Map.groupBy(machines, (one) => `${one.pool} ${one.state} ${one.gpus?.model} ${nextOf(one)}`).values()];
  return groups
    .toSorted((a, b) => b.length - a.length)
    .flatMap(([first, ...rest]) => {
      if (!first || rest.length === 0) return first ?? [];
      const { name, pool, state, why } = first;
      return {
        name: `${name} and ${rest.length} more`,
        pool,
        state,
        why: rest.every((one) => one.why === why) ? why : undefined,
        next: nextOf(first),
        gpus: rest.map(({ gpus }) => gpus).reduce(addGpus, first.gpus),
      };
    });
}

function addGpus(a: CapacityRow["gpus"], b: CapacityRow["gpus"]): CapacityRow["gpus"] {
  if (!a || !b) return a ?? b;
  return { model: a.model, total: a.total + b.total, used: a.used === undefined || b.used === undefined ? undefined : a.used + b.used };
}

function upsLine({ charge, name, on, runtimeMs, watts, why }: UpsRow): string {
  const line = joined([
    `UPS ${name}: ${on === "unknown" ? on : `on ${on}`}`,
    why,
    charge !== undefined && `${charge} % charged`,
    runtimeMs !== undefined && `lasts ${humanDuration(runtimeMs)}`,
    wattsText(watts),
  ]);
  return on === "mains" ? line : paint("red", line);
}
