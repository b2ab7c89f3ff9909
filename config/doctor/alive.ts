import { probeAlive } from "#adapters/os/alive.ts";
import { driverAtMachine } from "../schema/bmc.ts";
import type { MachineConfig } from "../schema/schema.ts";
import { broken, type Finding, ok, warning } from "./check.ts";

const name = "sign of life";

/** Checks that something can prove the return of a machine. */
export async function checkAlive({ alive, bmc }: MachineConfig, hasCluster: boolean): Promise<Finding[]> {
  if (hasCluster)
    return alive === undefined ? [] : [warning(name, `${alive} is not used: its Node proves that it is back`, "Remove alive")];
  if (alive === undefined) {
    const seen = "none is named, and there is no cluster: nothing proves that it has booted, and it can pass no drill";
    const signs = `${driverAtMachine(bmc?.kind) ? "" : "ping, "}a port such as tcp:22, or a URL`;
    return bmc ? [warning(name, seen, `Write cluster.kubeconfig, or name a sign of life in the key alive: ${signs}`)] : [];
  }
  try {
    const { answered, seen } = await probeAlive(alive);
    return [
      answered ? ok(name, `${alive} answers (${seen})`) : warning(name, `${alive} is silent (${seen})`, "Correct alive, unless it is off"),
    ];
  } catch (error) {
    return [broken(name, error)];
  }
}
