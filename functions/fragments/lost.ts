import { explain, type Json, nodeReady, type Step, TerminalError, withTimeout } from "#events";
import type { Ports } from "../define.ts";
import type { ProbePorts } from "../probes/lost.ts";
import { answerOrReason, confirmLost } from "../probes/lost.ts";

/**
 * Waits until nothing on the machine answers, or until it has come back. If something still answers after half an hour, or the machine
 * cannot be checked, a person has to look. The power is not touched.
 *
 * @param incident the incident, if Lightsout itself saw the machine disappear
 */
export async function verifyLoss(
  machine: string,
  incident: string | undefined,
  step: Step,
  ports: ProbePorts,
): Promise<"lost" | "reachable" | "returned"> {
  const look = (signal: AbortSignal) => confirmLost(machine, ports, signal, incident !== undefined);
  const { bmc, mains } = ports.inventory.machine(machine);
  const hasBmcAndOutlets = bmc !== undefined && mains !== undefined;
  const sure = await step.until(
    "nothing on it answers",
    async (signal) => {
      const finding = await look(signal);
      if (finding.is === "lost" || finding.is === "returned") return finding;
      // Its outlets can cut a machine whose BMC is silent.
      if (finding.is === "silent" && hasBmcAndOutlets) return finding;
      // The message is shown as the reason in lists.
      throw new Error(finding.why);
    },
    { every: "15s", within: "30m", wakeOn: nodeReady },
  );
  const found = sure ?? (await step.read("what stands in the way", look));
  if (found.is === "alive") throw new TerminalError(`The cluster has lost ${machine}, but ${found.why}. Its power was not touched`);
  return found.is === "returned" ? "returned" : found.isReachable ? "reachable" : "lost";
}

/** Timeout for collecting the evidence. */
const evidenceMs = 8000;

/** Collects the evidence that is lost when the power is cut. A part that cannot be read says so. */
export async function collectEvidence(machine: string, ports: ProbePorts, signal?: AbortSignal): Promise<Json> {
  // A dead BMC must not use up the step's time, so slow parts are skipped.
  const soon = withTimeout(signal, evidenceMs);
  const power = () => ports.power.of(machine);
  const readPart = async (read: () => Promise<Json>): Promise<Json> => {
    try {
      return await read();
    } catch (error) {
      return `not read: ${explain(error)}`;
    }
  };
  const parts: Record<string, () => Promise<Json>> = {
    state: async () => (await power().state(soon)).raw,
    firmware: async () => (await power().activity(soon)).raw,
    watts: async () => power().powerReading(soon),
    log: async () => (await power().eventLog({ limit: 8 }, soon)).map((entry) => `${entry.at ?? "?"} ${entry.message}`),
    pods: async () =>
      (await ports.cluster.pods(machine, soon)).filter((pod) => !pod.daemonSet).map((pod) => `${pod.namespace}/${pod.name}`),
    bootID: async () => (await ports.cluster.node(machine, soon))?.bootID ?? null,
  };
  const evidence = await Promise.all(Object.entries(parts).map(async ([name, read]) => [name, await readPart(read)] as const));
  return Object.fromEntries(evidence);
}

/** How much older than the loss a power failure in the log may be: losses are noticed late, and the BMC's clock may be slow. */
const evidenceAgeMs = 15 * 60_000;

/**
 * Whether the machine went off in a power failure, and its owner allows it to be switched on again after one. The newest entry about power
 * in the BMC's log must show the failure, and be from the time of the loss. An entry without a date proves nothing, nor does a log that
 * cannot be read.
 */
async function offByPowerLoss(machine: string, lostAt: string | undefined, ports: ProbePorts, signal?: AbortSignal): Promise<boolean> {
  if (ports.inventory.machine(machine).foundOff !== "power-on") return false;
  const log = await answerOrReason(() => ports.power.of(machine).eventLog({ limit: 16 }, signal));
  const last = typeof log === "string" ? undefined : log.findLast((entry) => entry.power !== undefined);
  if (!last?.at || !lostAt || !(Date.parse(last.at) >= Date.parse(lostAt) - evidenceAgeMs)) return false;
  return last.power === "ac-lost" || last.power === "ac-restored";
}

/**
 * Asks a person about a machine that was found off and that this run did not switch off. Nobody is asked if an earlier run of ours did it,
 * or if it was a power failure and the owner allows us to switch the machine on again.
 */
export async function askIfFoundOff(
  machine: string,
  lostAt: string | undefined,
  evidence: Json,
  step: Step,
  ports: ProbePorts & Pick<Ports, "restrictions">,
): Promise<void> {
  if (await step.read("was it a run of ours", async () => (await ports.restrictions.switchedOffBy(machine)) !== undefined)) return;
  if (await step.read("was it a power loss", (signal) => offByPowerLoss(machine, lostAt, ports, signal))) return;
  const ask = `${machine} is off, but this run did not switch it off: somebody may be working on it. Bring it back?`;
  await step.approve("bring it back", { ask, plan: { machine, evidence }, within: "24h" });
}
