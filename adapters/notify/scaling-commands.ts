// The chat commands for pools that scale.
import { cut, listed, readDuration, scaleUpRequested } from "#events";
import { gpuModelText, poolText, readMachineCount } from "../operator/capacity-text.ts";
import type { CapacityRow, OperatorApi } from "../operator/port.ts";
import type { NotifierContext, Send } from "./context.ts";
import { replyToOrder } from "./replies.ts";

const maxCauses = 2;
const maxAwake = 5;

/** `capacity [pool]`. A long reply is cut, so the totals and the causes that wait come before the machines. */
export async function capacity([pool, ...more]: readonly string[], _: Send, { operator }: NotifierContext): Promise<string[] | undefined> {
  if (more.length > 0) return undefined;
  const { causes, gpus = [], halted, machines, pools } = await operator.capacity({ pool });
  if (pools.length === 0) return ["No pool has scaling enabled. To let idle machines sleep, set scale for a pool in lightsout.yaml."];
  const { asleep = [], awake = [] } = Object.groupBy(machines, ({ state }) => (state === "asleep" ? "asleep" : "awake"));
  const unmet = causes.filter(({ state }) => state !== "met");
  return [
    ...(halted === undefined ? [] : [halted]),
    ...pools.map(poolText),
    ...gpus.map(gpuModelText),
    ...unmet.slice(0, maxCauses).map(({ cause, detail, state }) => `${cause}, ${state}: ${detail}`),
    ...(asleep.length > 0 ? [`Asleep: ${listed(asleep.map(({ name }) => name))}`] : []),
    ...awake.slice(0, maxAwake).map(machineText),
    ...(awake.length > maxAwake || unmet.length > maxCauses ? ["The dashboard's Capacity page lists more."] : []),
  ];
}

function machineText({ gpus, name, next, sleepsAt, state, stays, why }: CapacityRow): string {
  const subject = gpus?.used === undefined ? name : `${name} (${gpus.used} of ${gpus.total} GPUs)`;
  if (sleepsAt) return `${subject} sleeps at ${sleepsAt} unless it is needed${next ? `: ${next}` : ""}`;
  const reason = stays ?? next ?? why;
  return cut(`${subject} is ${state === "serving" ? "awake" : state}${reason ? `: ${reason}` : ""}`, 160);
}

/** `why pod <namespace/name>`, which the reply to `capacity` suggests for a pending pod. */
export async function whyPod(pod: string, operator: OperatorApi): Promise<string[]> {
  const { answer, others } = await operator.whyPod(pod.includes("/") ? pod : `default/${pod}`);
  return [answer, ...others.map(({ machines, why }) => `${listed(machines)}: ${why}`)];
}

/** `scale <pool> <count> [2h]`. Messages offer the CLI's `scale pool` and `scale retry`, which must also work when they are pasted. */
export async function scale(words: readonly string[], send: Send, context: NotifierContext): Promise<string[] | undefined> {
  const [first, second = ""] = words;
  const subcommand = readMachineCount(second) ? undefined : first;
  if (subcommand === "retry" && words.length === 2) {
    const cause = second.replace(/^'(.*)'$/, "$1");
    return replyToOrder(`retry of ${cause}`, await send(scaleUpRequested, { cause }), context);
  }
  const [pool, countText = "", length, ...more] = subcommand === "pool" ? words.slice(1) : words;
  const count = readMachineCount(countText);
  if (pool === undefined || !count || more.length > 0) return undefined;
  // Throws for a pool that does not scale, and names those that do.
  await context.operator.capacity({ pool });
  const data = { pool, ...count, ...(length && { for: readDuration(length) ?? length }) };
  return replyToOrder(`request for pool ${pool}`, await send(scaleUpRequested, data), context);
}
