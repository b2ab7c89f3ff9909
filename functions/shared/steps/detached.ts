import { explain, resolvedIf, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { agreedTo, type Question } from "./agreed.ts";
import { drainAfterWait, restartPinnedPods } from "./drain.ts";
import { approveUnder, type PremiseOption } from "./premise.ts";
import { orBackInService } from "./service.ts";
import { prefixed } from "./steps.ts";

async function readGates(machine: string, { cluster, storage }: Ports, signal: AbortSignal): Promise<Record<"errors" | "held", string[]>> {
  const volumes = async () => (await cluster.attachments(machine, signal, { exceptDaemonSets: true })).map((name) => `the volume ${name}`);
  const answers = await Promise.allSettled([volumes(), storage.held(machine, signal)]);
  const held = answers.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  const errors = answers.flatMap((one) => (one.status === "rejected" ? [explain(one.reason)] : []));
  return { errors, held };
}

/**
 * Checks all storage gates once. Returns a sentence about the storage that the machine still holds, or that cannot be read; `undefined` if
 * all storage is detached. Never throws. VolumeAttachments of DaemonSets do not count, because a drain does not end them and the shutdown
 * unmounts them.
 */
export async function stillAttached(machine: string, ports: Ports, signal: AbortSignal): Promise<string | undefined> {
  const { errors, held } = await readGates(machine, ports, signal);
  const sentences = [
    ...(held.length > 0 ? [`${machine} still holds ${held.join(", ")}`] : []),
    ...(errors.length > 0 ? [`what storage ${machine} holds cannot be read: ${errors.join("; ")}`] : []),
  ];
  return sentences.join("; ") || undefined;
}

/** Waits up to 5 minutes until all gates say that the machine is detached. Otherwise returns the sentence of `stillAttached`. */
export async function untilDetached(machine: string, step: Step, ports: Ports): Promise<string | undefined> {
  const look = (signal: AbortSignal) => stillAttached(machine, ports, signal);
  const isDetached = async (signal: AbortSignal) => (await look(signal)) === undefined;
  if (await step.until("its storage is detached", isDetached, { every: "3s", within: "5m", countsOutages: true, planned: true }))
    return undefined;
  return await step.read("what is still attached", look);
}

/**
 * If the site has configured storage gates, waits for them before a drained machine is shut down, and asks for approval if they do not
 * clear. If the operator declines, the machine is returned to service.
 */
export async function detachedOrAgreed(machine: string, step: Step, ports: Ports, { premise }: PremiseOption = {}): Promise<void> {
  const found = ports.storage.hasGates ? await untilDetached(machine, step, ports) : undefined;
  if (found === undefined) return;
  const question: Question<string | null> = {
    steps: { read: "what is still attached", ask: "go on with this storage" },
    read: async (signal) => (await stillAttached(machine, ports, signal)) ?? null,
    ask: (attached, name) => askAboutStorage({ attached, machine, name, premise }, step, ports),
    covers: (shown, now) => now === shown,
    needsNoApproval: (now) => now === null,
  };
  await orBackInService(machine, step, ports, () => agreedTo(question, step, found));
}

interface StorageQuestion extends PremiseOption {
  readonly machine: string;
  readonly name: string;
  readonly attached: string | null;
}

/** Asks whether to shut the machine down anyway. The pinned pods that the drain has stopped run during the wait, and are evicted after it. */
async function askAboutStorage(
  { attached, machine, name, premise }: StorageQuestion,
  step: Step,
  ports: Ports,
): ReturnType<Step["approve"]> {
  const waitStep = prefixed(step, `${name}, for the wait: `);
  const { causes, stopped } = await waitStep.read("List the stopped pinned pods", async (signal) => ({
    stopped: (await ports.history.lastDrain(machine, step.self.run)).stopped,
    causes: (await readGates(machine, ports, signal)).held,
  }));
  const restarts = stopped.length > 0;
  if (restarts) await restartPinnedPods(machine, stopped, waitStep, ports, { premise });
  // The restarted pods may attach storage of their own, which the next drain detaches.
  const needless = resolvedIf(async (signal) => {
    const { errors, held } = await readGates(machine, ports, signal);
    return errors.length === 0 && !held.some((one) => !restarts || causes.includes(one));
  });
  const ask = `${attached}. Shut it down anyway?`;
  const answer = await approveUnder(premise, step, name, { ask, plan: { machine, attached }, within: "4h", needless });
  if (!restarts) return answer;
  const drainStep = prefixed(step, `${name}, after the wait: `);
  await drainAfterWait(machine, drainStep, ports, { premise });
  const isAsBefore = async (signal: AbortSignal) => [attached, undefined].includes(await stillAttached(machine, ports, signal));
  await drainStep.until("Wait for the storage of the pinned pods to detach", isAsBefore, {
    every: "3s",
    within: "5m",
    countsOutages: true,
  });
  return answer;
}
