import type { ConfigProblem } from "#adapters/machineconfig/mod.ts";
import { minorOf } from "#events";
import { isOlderMinor, isTooOld, oldestOf } from "#functions/shared/rules/upgrade/kubernetes-path.ts";
import { isNewerThanKnown, kubernetesOf } from "#functions/shared/rules/upgrade/upgrade-path.ts";
import type { MachineConfig } from "../../schema/schema.ts";

/** Returns a function that checks whether a machine's declared versions fit each other, and those of the control planes. */
export function createVersionCheck(machines: readonly MachineConfig[]): (machine: MachineConfig) => ConfigProblem[] {
  const servers = [...new Set(machines.flatMap(({ role, talos }) => (role === "control-plane" && talos?.kubernetes) || []))];
  const oldest = oldestOf(servers);
  return ({ role, talos }) => {
    const { kubernetes, version } = talos ?? {};
    const problems = version === undefined ? [] : withTalos(version, kubernetes);
    if (kubernetes === undefined || oldest === undefined) return problems;
    const skew = (message: string): ConfigProblem[] => [
      ...problems,
      {
        code: "version-skew",
        level: "error",
        path: "talos.kubernetes",
        message,
        fix: "Declare the same Kubernetes version for all machines",
      },
    ];
    // Kubernetes lets API servers be one minor version apart, but no kubelet be newer than any of them.
    if (isOlderMinor(oldest, kubernetes))
      return skew(`Kubernetes ${kubernetes} is newer than ${oldest} of ${role === "worker" ? "a" : "another"} control plane`);
    const tooNew = servers.find((server) => isTooOld(kubernetes, server));
    return tooNew ? skew(`Kubernetes ${kubernetes} is too far behind ${tooNew} of a control plane`) : problems;
  };
}

function withTalos(version: string, kubernetes: string | undefined): ConfigProblem[] {
  const range = kubernetesOf(version);
  if (!range) {
    const effect = isNewerThanKnown(version) ? "asks for approval before upgrading a machine to it" : "will not upgrade machines to it";
    const message = `Lightsout does not know Talos ${version}, and ${effect}`;
    return [{ code: "talos-unknown", level: "warning", path: "talos.version", message, fix: "Correct the version, or update Lightsout" }];
  }
  const minor = minorOf(kubernetes) ?? -1;
  if (kubernetes === undefined || (minor >= range[0] && minor <= range[1])) return [];
  const message = `Talos ${version} supports Kubernetes 1.${range[0]} to 1.${range[1]}, but ${kubernetes} is declared`;
  const fix = "Set talos.kubernetes to a supported version, or choose another Talos version";
  return [{ code: "kubernetes-version", level: "error", path: "talos.kubernetes", message, fix }];
}
