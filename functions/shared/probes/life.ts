// All code that may force off an unresponsive machine records its readings here, and checks here whether the machine may be booting.
import { ifAnswered, type Life, type LifeMark, mayBeBooting, milliseconds, startTexts } from "#events";
import type { Ports } from "../define/define.ts";
import type { LossEvidence } from "./lost.ts";

export type LifePorts = Pick<Ports, "cluster" | "history" | "inventory" | "power">;

/** An API outage shorter than this is ignored, because it hides less than the pause between two probes does. */
const blindMs = 30_000;

async function graceMsOf(machine: string, { inventory }: LifePorts): Promise<number> {
  await inventory.learnPatience?.(machine);
  return milliseconds(inventory.patience(machine));
}

/** Reads the power state and the time of the last reset; `undefined` if the BMC does not respond. */
async function readBmc(machine: string, { power }: LifePorts, signal?: AbortSignal): Promise<LifeMark | undefined> {
  const status = await ifAnswered(() => power.of(machine).state(signal));
  if (!status) return undefined;
  const state = status.seems ?? status.state;
  const lastReset = await ifAnswered(async () => {
    const bmc = power.of(machine);
    return (await bmc.capabilities(signal)).has("last-reset") ? await bmc.lastReset(signal) : undefined;
  });
  return { ...(state !== "unknown" && { power: state }), ...(lastReset !== undefined && { lastReset }) };
}

/** Reads the lease and any API outage, because a machine can return and fail again between two probes, or while the API is down. */
async function readCluster(machine: string, { cluster, history }: LifePorts, signal?: AbortSignal): Promise<LifeMark> {
  const node = await ifAnswered(() => cluster.node(machine, signal));
  if (node?.ready !== "unknown") return {};
  const outage = await history.apiOutageDuringLoss(machine);
  // The instance that has reported an outage may be dead, so an outage without an end counts too.
  const isLong = outage !== undefined && (outage.until ?? history.now()) - outage.since >= blindMs;
  return { apiOutage: isLong ? outage.since : 0, ...(node.leaseRenewed !== undefined && { lease: node.leaseRenewed }) };
}

/** Records these readings of an unresponsive machine, and whether its boot signal has changed. */
export async function noteMark(machine: string, mark: LifeMark, ports: LifePorts): Promise<Life | undefined> {
  const signalMoved = ports.history.evidence.suspects.get(machine)?.hasRestarted();
  return await ports.history.noteLife(
    machine,
    { ...mark, ...(signalMoved !== undefined && { signalMoved }) },
    await graceMsOf(machine, ports),
  );
}

/** Records a probe's result, with readings from the BMC and the cluster. Records nothing for a machine that is not considered lost. */
export async function noteLife(machine: string, found: LossEvidence, ports: LifePorts, signal?: AbortSignal): Promise<void> {
  const { early, is, isReachable } = found;
  if (is === "returned" || (is === "alive" && !(await ports.history.loss(machine)))) return;
  const signs = is === "alive" ? "alive" : isReachable ? "refusing" : "none";
  // The evidence for an early force-off comes from BMC readings that are seconds old, and reading again would delay the failover.
  const known = early ? (early === "off" ? "off" : "on") : is === "silent" ? "silent" : undefined;
  const [bmc, cluster] = await Promise.all([
    known ? ({ power: known } as const) : readBmc(machine, ports, signal),
    readCluster(machine, ports, signal),
  ]);
  await noteMark(machine, { ...bmc, ...cluster, signs }, ports);
}

/** Records and returns what the BMC of an unresponsive control plane reports while the Kubernetes API is down. */
export async function noteLifeWithoutApi(machine: string, ports: LifePorts, signal?: AbortSignal): Promise<LifeMark | undefined> {
  const bmc = await readBmc(machine, ports, signal);
  // A reading that was cancelled says nothing about the BMC.
  if (!signal?.aborted) await noteMark(machine, bmc ?? { power: "silent" }, ports);
  return bmc;
}

/**
 * Why an unresponsive machine must not be forced off yet, and until when; `undefined` if no recent start is recorded. Reads only the store.
 */
export async function whyBooting(machine: string, ports: LifePorts): Promise<string | undefined> {
  const { history } = ports;
  const life = await history.life(machine);
  // With the verdict `restarting`, the site has chosen to interrupt this boot by setting `cutRestarting`.
  if (!life?.started || history.evidence.suspects.get(machine)?.verdict() === "restarting") return undefined;
  const until = mayBeBooting(life, await graceMsOf(machine, ports), history.moment());
  if (until === undefined) return undefined;
  const time = new Date(Math.ceil(until / 1000) * 1000).toISOString();
  return `it ${startTexts[life.started.sign]}, so Lightsout waits until ${time} for it to boot`;
}
