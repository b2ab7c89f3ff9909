import { lightsout, type Problem, type RuntimeContext, singleRecord } from "#events";
import { type KeptAlerts, keptAlerts, maxKept, type StoredAlerts } from "./kept-alerts.ts";

const unusableRecord = singleRecord<StoredAlerts<string>>("seen", "alerts.unusable");
/** The alerts that a rule matches and that made no event, each with the reason. */
export const unusableAlerts: KeptAlerts<string> = keptAlerts(unusableRecord);
const maxShown = 3;

/** One entry for the attention list while there are alerts that Lightsout should look into and cannot. */
export async function findUnusable(runtime: Pick<RuntimeContext, "clock" | "picture">): Promise<Problem[]> {
  const problems = (await unusableAlerts.current(runtime)).toSorted();
  if (problems.length === 0) return [];
  const count = problems.length === 1 ? "an alert" : `${problems.length}${problems.length === maxKept ? " or more" : ""} alerts`;
  const what = `Lightsout cannot use ${count}: compare the labels with the machines and with alertmanager in lightsout.yaml`;
  const why = problems.slice(0, maxShown).join("; ");
  return [{ kind: "alerts", severity: "normal", what, why, machines: [], commands: [lightsout("machines"), lightsout("doctor")] }];
}
