import type { TalosMachines } from "#adapters/os/port.ts";
import { shellWord } from "#events";
import { readTalosHealth } from "#functions/shared/probes/talos-health.ts";
import { correctionAdvice, misconfigurationOf, talosFault } from "#functions/shared/rules/talos-health.ts";
import type { MachineConfig } from "../../schema/schema.ts";
import { type DoctorFinding, failure, findings, ok } from "./check.ts";

const check = "Talos health";

/** Checks that Talos has finished its boot and, on a control plane, that the etcd member is healthy. */
export function checkTalosHealth(
  { name, role, talos }: MachineConfig,
  all: TalosMachines,
  withinMs: number,
): Promise<readonly DoctorFinding[]> {
  return findings(check, withinMs, async (signal) => {
    const health = await readTalosHealth(all.of(name), role, signal);
    const fault = talosFault(health);
    const mistake = misconfigurationOf(health);
    if (mistake) return [failure(check, fault ?? mistake.error, correctionAdvice(name, talos?.version !== undefined && !talos.follow))];
    if (fault !== undefined)
      return [failure(check, fault, `If the machine is restarting, wait. Otherwise: lightsout why ${shellWord(name)}`)];
    return [ok(check, role === "control-plane" ? "Talos is running, and the etcd member is healthy" : "Talos is running")];
  });
}
