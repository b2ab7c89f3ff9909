import { machineRecord } from "../store/typed-records.ts";
import type { Dated } from "../util/uptime.ts";
import { type Life, possibleBoot, startTexts } from "./start-signs.ts";

/** Written only when a hypervisor starts or stops to respond, for each request, and when `hasObstacle` changes. */
export interface HypervisorSeen {
  /** The liveness check that has passed. Silence is evidence only if the check has worked before. */
  readonly alive: string | undefined;
  readonly silentSince?: number;
  /** How many recoveries were requested during this silence. */
  readonly requests?: number;
  /** Whether something rules out a request. It is stored so that the attention list is updated at once. */
  readonly hasObstacle?: boolean;
}

export const hypervisorRecord = machineRecord<HypervisorSeen>("seen", "hypervisor.");

/** Why a silent host only looks dead: its BMC shows a boot or a flash. */
export function whyHostIsBusy(life: Life | undefined, now: Dated): string | undefined {
  if (!life) return undefined;
  const { activity, lastReset = "", power, signs } = life.mark;
  // A BMC may stop responding during a flash.
  if (signs === "alive" || activity?.code === "firmware") return activity?.why ?? "it is booting";
  // A reset before the first reading is not recorded as a start.
  const isJustReset = power === "on" && life.starts === 0 && Math.abs(now.at - Date.parse(lastReset)) < life.graceMs;
  const sign = isJustReset ? "last-reset" : possibleBoot(life, life.graceMs, now)?.sign;
  return sign && `it ${startTexts[sign]}`;
}
