import type { Device, Pod } from "#adapters/scheduling/port.ts";
import { allocate, choicesOn, whyNot } from "#functions/scaling/rules/fit.ts";
import { type Placing, place } from "#functions/scaling/rules/placement.ts";
import { claim, GiB, gpu, label, podsOf, selects, shapeOf, sleeperOf } from "../functions/shapes.ts";

/** 10,000 pods of 200 shapes, and 1,000 machines, or a multiple of both. */
export function largeSite(times = 1) {
  const pods = Array.from({ length: 200 }, (_, at) => {
    const requests = { cpu: 0.5 + (at % 7), memory: ((8 + at) * GiB) / 16, ...(at % 10 === 0 && { [gpu]: 1 }) };
    const devices = at % 10 === 1 ? [[claim(at % 20 === 1 ? "a" : "a100", 1)]] : [];
    return podsOf(`w${at}`, 50 * times, shapeOf(requests, { devices, ...(at % 3 === 0 && label("zone", "In", `z${(at % 9) / 3}`)) }));
  }).flat();
  const sleepers = Array.from({ length: 1000 * times }, (_, at) => {
    const has = { cpu: at % 5 < 2 ? 32 : 64, memory: 256 * GiB - at * 4096, [gpu]: at % 4 === 0 ? 8 : 0 };
    const devices = Array.from({ length: at % 4 === 1 ? 8 : 0 }, (_, slot) => `a100-${slot}`);
    return sleeperOf(`m${at}`, has, { labels: { zone: `z${at % 3}` }, devices, watts: 200 + (at % 50) });
  });
  return { pods, sleepers };
}

/** Plans the large site's pods on its sleeping machines, beside trying each pod on each machine; then with ties between the pods. */
export async function plan(): Promise<Record<string, number>> {
  const { pods, sleepers } = largeSite();
  const measure = (who: string, work: (placing: Placing) => string[], waiting = pods) => {
    const start = process.cpuUsage();
    const machines = work({ pods: waiting, sleepers, serving: [], coming: [], selects: slowly });
    const ms = process.cpuUsage(start).user / 1000;
    process.stdout.write(
      `${who}: ${machines.length} pods on ${new Set(machines).size} machines in ${Math.round(ms)} ms of processor time\n`,
    );
    return ms;
  };
  const ours = () => measure("lightsout", (placing) => [...place(placing).on.values()]);
  const [before, baseline, after] = [ours(), measure("pod by machine", naive), ours()];
  measure("lightsout, with ties", (placing) => [...place(placing).on.values()], pods.map(tied));
  return { speed: Number((baseline / ((before + after) / 2)).toFixed(1)) };
}

/** Gives four of five workloads a host port, an anti-affinity, a spread over zones, or an affinity to their own zone. */
export function tied(pod: Pod): Pod {
  const { shape, workload } = pod;
  const at = Number(workload.slice(1));
  const own = (topologyKey: string) => ({ topologyKey, labels: [{ key: "app", operator: "In", values: [workload] }] });
  const ties = [
    {},
    { ports: [{ port: `${8000 + (at % 40)}/TCP`, ip: "" }] },
    { apart: [own("kubernetes.io/hostname")] },
    { spread: [{ ...own("zone"), maxSkew: 1, minDomains: 1, selectors: shape.selectors, honorsTaints: false }] },
    { near: [own("zone")] },
  ];
  return { ...pod, labels: { app: workload }, shape: { ...shape, ...ties[at % 5] } };
}

/** Takes 5 µs, as a CEL expression does. */
export function slowly(selector: string, device: Device): boolean {
  for (const until = performance.now() + 0.005; performance.now() < until; );
  return selects(selector, device);
}

function naive({ pods, sleepers, selects }: Placing): string[] {
  const hosts = sleepers.map(({ template }) => ({ template, amounts: { ...template.room.amounts }, devices: template.room.devices }));
  return pods.flatMap(({ shape }) => {
    const host = hosts.find((one) => whyNot(shape, one.template, one, selects) === undefined);
    if (!host) return [];
    for (const [name, amount] of Object.entries(shape.requests)) host.amounts[name] = (host.amounts[name] ?? 0) - amount;
    const taken = allocate(choicesOn(host.template, host, selects)(shape), []);
    host.devices = host.devices.filter((_, at) => !taken?.includes(at));
    return host.template.node;
  });
}
