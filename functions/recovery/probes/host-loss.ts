import { judgeLastReading, type LossQuestion, readLossWithoutApi } from "../../shared/probes/judged-loss.ts";
import { recordLife, type WatcherPorts } from "../../shared/probes/watcher.ts";
import type { LossVerdict } from "../../shared/rules/recovery/loss.ts";

/** Reads and judges a hypervisor like a Node. The caller has the witnesses of its silence: its liveness check and its guests. */
export async function readHostLoss(host: string, question: LossQuestion, ports: WatcherPorts): Promise<LossVerdict> {
  const { verdict } = await readLossWithoutApi(host, question, ports);
  if (question.isReadOnly) return verdict;
  // The end of a POST or a flash restarts the grace period, because the operating system has yet to boot.
  await recordLife(host, { signs: verdict.is === "alive" ? "alive" : "none" }, ports);
  return (await judgeLastReading(host, question, ports)) ?? verdict;
}
