import { h } from "preact";
import { useState } from "preact/hooks";
import type { Board, CapacityRow, CauseRow, MachineDetails, PendingWork, SiteHistory, UpsRow, WhyPod } from "../../../operator/port.ts";
import { path, useRead } from "../api.ts";
import { refreshCount, tiles } from "../live.ts";
import { cancelWake, type Order, orders, poolOrders, retry } from "../orders.ts";
import { type Axis, axisOver, curve, lane, tickLabels, timesOf } from "../parts/charts.ts";
import { type Line, lines } from "../parts/lines.ts";
import { gpuBoxes, gpuText, html, type Mark, problem, say, section, type View } from "../parts/marks.ts";
import { orderButton } from "../parts/order.ts";
import { toMachine } from "../route.ts";
import { age, count, energy, figure, joined, some, span, watts, when } from "../words.ts";
import { power } from "./now.ts";

/** Pending pods, which machines wake and why, which sleep next, and what that saves. */
export function Capacity({ board }: { board: Board }): View {
  const { capacity, history, pending } = board;
  const { causes, gpus = [], pools, ups } = capacity;
  const [chosen, choose] = useState<string>();
  const work = pending.find(({ workload }) => workload === chosen) ?? pending[0];
  const waiting = pending.map((one): Line => {
    const action = one !== work && html`<button class="btn-text" onClick=${() => choose(one.workload)}>Why</button>`;
    return { ...pendingLine(one, causes), action };
  });
  const others = causes.filter(({ cause, state }) => state === "stopped" || !pending.some(({ workload }) => workload === cause));
  return html`${sentence(board)}
    <div class="cols">
      <div>
        ${lines("Pods waiting for a machine", waiting)}
        ${work && h(Candidates, { pod: work.pod, version: JSON.stringify([refreshCount.value, causes]) })}
        ${lines("Wake requests", others.map(causeLine))}
        ${lines("GPUs", gpus.map(modelLine))}
        ${machineLists(capacity)}
      </div>
      <div>
        ${power(board)}${savings(history.saved)}
        ${history.awake.length > 0 && awakeChart(board)}
        ${lines("Pools", pools.map(poolLine))}${lines("Batteries", ups.map(upsLine))}
      </div>
    </div>`;
}

function sentence({ capacity: { halted, machines, pools, ups }, frozen, pending }: Board): View {
  const battery = ups.find(({ on }) => on === "battery");
  if (battery) return say("fault", `${battery.name} is on battery.`, upsLine(battery).below);
  if (halted && frozen) return say("asleep", "Scaling is paused.");
  if (halted) return say("fault", "Scaling is paused.", halted);
  if (pools.length === 0)
    return say(
      "asleep",
      "No pool has scaling enabled.",
      html`To let idle machines sleep, set <code>scale: { min: 1 }</code> for a pool in lightsout.yaml.`,
    );
  const asleep = pools.reduce((sum, pool) => sum + pool.asleep, 0);
  const sleeping = asleep > 0 ? `${count(asleep, "machine is asleep", "machines are asleep")}.` : "No machines are asleep.";
  const [first, second] = machines.filter(({ state }) => state === "waking");
  if (first && second) return say("work", `${first.name} and others are waking`, sleeping);
  if (first) {
    const ready = first.readyAt && `It is ${readyText(first.readyAt)}.`;
    return say("work", joined([first.name, "is waking", first.why], " "), joined([ready, sleeping], " "));
  }
  if (pending.length > 0) return say("wait", "Pods are waiting for a machine.", sleeping);
  return say(asleep > 0 ? "asleep" : "check", sleeping, "No pods are waiting for a machine.");
}

function pendingLine({ needs, pods, workload }: PendingWork, causes: readonly CauseRow[]): Line {
  const cause = causes.find((one) => one.cause === workload);
  const amounts = Object.entries(needs).map(
    ([name, many]) => name !== "pods" && `${many > 2 ** 20 ? `${figure(many / 2 ** 30, 1)} GiB` : Number(many.toFixed(3))} ${name}`,
  );
  const gets = cause?.state === "waking" ? `gets ${cause.detail}` : undefined;
  const below = joined([count(pods, "pod"), joined(amounts)], " with ");
  return {
    key: workload,
    is: gets ? "work" : "wait",
    subject: workload,
    what: gets ?? (cause ? "is pending, and no machine is waking for it" : "is pending"),
    below,
    more: cause && age(Date.parse(cause.since)),
  };
}

const readyText = (readyAt: string): string => `expected at ${when(Date.parse(readyAt))}`;

function bootOf(name: string): string | undefined {
  const ms = tiles.value.get(name)?.bootMs;
  return ms === undefined ? undefined : `last woke in ${span(ms)}`;
}

function Candidates({ pod, version }: { pod: string; version: string }): View {
  const [namespace = "", name = ""] = pod.split("/");
  const { data, error } = useRead<WhyPod>(path`v1/pods/${namespace}/${name}/why`, version);
  if (!data) return problem(error);
  const { answer, machine, others, why } = data;
  return lines(`Candidates for ${pod}`, [
    { key: "answer", is: machine ? "wake" : "wait", what: answer, below: why, more: machine && bootOf(machine) },
    ...others.map(({ machines, why }): Line => ({ key: why, is: "refuse", subject: `${some(machines)}:`, what: why })),
  ]);
}

const causeLine = ({ at, cause, detail, machine, since, state, until }: CauseRow): Line => ({
  key: cause,
  at: Date.parse(since),
  is: ({ waking: "work", met: "check", waiting: "wait", stopped: "fault" } as const)[state],
  subject: cause,
  what: `${state}: ${detail}`,
  more: until && `until ${when(Date.parse(until))}`,
  action: state === "stopped" ? orderButton(retry, [cause]) : at && machine && orderButton(cancelWake(at), [machine]),
});

const stateViews: Readonly<Record<CapacityRow["state"], readonly [Mark, string, Order?]>> = {
  serving: ["ready", "is awake", orders.sleep],
  waking: ["work", "is waking"],
  returning: ["work", "is coming back"],
  leaving: ["work", "is going to sleep"],
  asleep: ["asleep", "is asleep", orders.wake],
  away: ["off", "is unavailable"],
  unknown: ["unknown", "is in an unknown state"],
};

function machineLists({ machines, pools }: Board["capacity"]): View {
  const size = pools.reduce((sum, pool) => sum + pool.size, 0);
  const sleeping = pools.reduce((sum, pool) => sum + pool.asleep, 0);
  const asleep = machines.filter(({ state }) => state === "asleep");
  const others = machines.filter(({ state }) => state !== "asleep");
  const list = (title: string, rows: readonly CapacityRow[], total: number): View =>
    lines(title, rows.map(machineLine), total > rows.length ? `${rows.length} of ${figure(total)}` : count(rows.length, "machine"));
  const title = others.some(({ state }) => state === "away" || state === "unknown") ? "Awake or unavailable" : "Awake";
  return [list(title, others, size - sleeping), list("Asleep", asleep, sleeping)];
}

function machineLine(row: CapacityRow): Line {
  const { name, next, readyAt, since, sleepsAt, state, stays, wakesAt, watts: drawn, why } = row;
  const [is, does, usual] = stateViews[state];
  const order = sleepsAt ? orders.keep : usual;
  const reasons = state === "serving" ? [stays ?? next, why && `woken ${why}`] : [why, next, bootOf(name)];
  return {
    ...{ key: name, is, subject: name, to: toMachine(name) },
    what: sleepsAt
      ? `goes to sleep at ${when(Date.parse(sleepsAt))} unless it is needed`
      : joined([does, since && `since ${when(Date.parse(since))}`], " "),
    below: joined([...reasons, readyAt && readyText(readyAt), wakesAt && `timed wake at ${when(Date.parse(wakesAt))}`], "; "),
    beside: gpuUse(row),
    more: watts(drawn),
    action: order && orderButton(order, [name]),
  };
}

function gpuUse({ gpus, state }: CapacityRow): View {
  if (!gpus) return undefined;
  const isOff = state === "asleep";
  const counts = { of: gpus.total, missing: 0, used: isOff ? undefined : gpus.used };
  return html`<div class="gpu-use small">
    <div>${gpus.model ?? unknownModel}</div>
    <div class="row quiet">${gpuBoxes(counts, isOff)}<span aria-hidden="true">${gpuText(counts)}</span></div>
  </div>`;
}

const unknownModel = "Unknown model";

const modelLine = ({ asleep, model = unknownModel, total, used }: NonNullable<Board["capacity"]["gpus"]>[number]): Line => ({
  key: model,
  is: asleep === total ? "asleep" : "ready",
  subject: `${model}:`,
  what: `${used === undefined ? "?" : figure(used)} of ${figure(total)} in use, ${figure(asleep)} asleep`,
});

const poolLine = ({ asleep, awake, by, minimum, name, size }: Board["capacity"]["pools"][number]): Line => ({
  ...{ key: name, is: "machines", subject: name, to: path`#/machines?q=pool:${name}` },
  what: `${awake ?? "?"} of ${size} awake, ${asleep} asleep`,
  below: joined([`minimum ${minimum}`, by !== "lightsout" && `scaled by ${by}`]),
  action: orderButton(poolOrders.keep, [name]),
});

const upsLine = ({ charge, name, on, runtimeMs, watts: drawn, why }: UpsRow): Line => ({
  ...{ key: name, is: on === "mains" ? "check" : "fault", subject: name },
  what: on === "unknown" ? "cannot be read" : `is on ${on === "mains" ? "utility power" : on}`,
  below: joined([
    why,
    charge !== undefined && `${charge} % charged`,
    runtimeMs !== undefined && `lasts about ${span(runtimeMs)}`,
    watts(drawn),
  ]),
});

function awakeChart({ capacity: { halted, machines, pools }, history }: Board): View {
  const axis = axisOver(timesOf(history.awake));
  const awake = halted ? undefined : pools.reduce((sum, pool) => sum + (pool.awake ?? 0), 0);
  const few = machines.length > 12 ? [] : machines.map(({ name }) => name).toSorted();
  const body = html`<div class="chart small faint">
    ${few.length === 0 && html`<span>Machines</span>${curve(history.awake, awake, axis, figure)}`}
    ${few.map((name) => h(PoweredLane, { name, axis, key: name }))}
    <span />${tickLabels(axis)}
  </div>`;
  return section(`Awake since ${when(axis.from)}`, body);
}

function PoweredLane({ axis, name }: { name: string; axis: Axis }): View {
  const { data } = useRead<MachineDetails>(path`screen/machines/${name}`, tiles.value.get(name)?.lamps.join());
  return html`<span>${name}</span>${lane(data?.powered ?? [], axis)}`;
}

function savings(days: SiteHistory["saved"]): View {
  const most = Math.max(0, ...days.map(({ kWh }) => kWh));
  if (most === 0 || days.length < 2) return undefined;
  const width = 100 / Math.max(days.length, 14);
  const bars = days.map(({ day, kWh }, at) => {
    const height = Math.max(1, (kWh / most) * 68);
    return html`<rect class="b-on" x="${at * width}%" width="${width * 0.8}%" y=${72 - height} height=${height}>
        <title>${day}: ${energy(kWh)}</title>
      </rect>
      ${at % 4 === 0 && html`<text x="${(at + 0.4) * width}%" y="88">${Number(day.slice(8))}</text>`}`;
  });
  const label = days.map(({ day, kWh }) => `${day}: ${energy(kWh)}`).join(", ");
  return section(
    "Saved each day",
    html`<svg class="plot" height="92" role="img" aria-label=${label}>${bars}</svg>`,
    `at most ${energy(most)}`,
  );
}
