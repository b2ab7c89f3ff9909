import { probeAlive } from "#adapters/os/alive.ts";
import { driverAtMachine } from "../../schema/bmc.ts";
import type { MachineConfig } from "../../schema/schema.ts";
import { broken, type DoctorFinding, ok, warning } from "./check.ts";

const name = "sign of life";

/** Checks that something can prove the return of a machine. */
export async function checkAlive({ alive, bmc }: MachineConfig, hasCluster: boolean): Promise<DoctorFinding[]> {
  if (hasCluster)
    return alive === undefined
      ? []
      : [warning(name, `${alive} is not used, because Lightsout checks the machine's Node instead`, "Remove alive")];
  if (alive === undefined) {
    const seen =
      "no liveness check or cluster is configured, so Lightsout cannot verify that the machine has booted, and drills cannot pass";
    const signs = `${driverAtMachine(bmc?.kind) ? "" : "ping, "}a port such as tcp:22, or a URL`;
    return bmc ? [warning(name, seen, `Set cluster.kubeconfig, or set alive to ${signs}`)] : [];
  }
  try {
    const { answered, seen } = await probeAlive(alive);
    return [
      answered
        ? ok(name, `${alive} responds (${seen})`)
        : warning(name, `${alive} is not responding (${seen})`, "If the machine is powered on, correct its alive setting"),
    ];
  } catch (error) {
    return [broken(name, error)];
  }
}
