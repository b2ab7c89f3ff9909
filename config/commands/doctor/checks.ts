import { type Check, isJobCheck } from "#adapters/checks/port.ts";
import { readJobTemplate } from "#adapters/cluster/kubernetes/checks/template.ts";
import type { KubernetesCluster, Permission } from "#adapters/cluster/kubernetes/mod.ts";
import { describePermission, jobPermissions, usualJobNamespace } from "#adapters/cluster/kubernetes/permissions.ts";
import { shellWord } from "#events";
import type { Config } from "../../schema/schema.ts";
import { broken, type DoctorFinding, failure, ok, tryWithin } from "./check.ts";

/** Whether Lightsout may read what the conditions of `checks:` read, and create their Jobs. It runs no check. */
export async function checkRightsOfChecks({ machines }: Config, cluster: KubernetesCluster, withinMs: number): Promise<DoctorFinding[]> {
  const needOf = (check: Check) =>
    JSON.stringify([check.name, isJobCheck(check) ? check.job : [check.objects.apiVersion, check.objects.kind, check.objects.namespace]]);
  const distinct = new Map(machines.flatMap(({ checks = [] }) => checks).map((check) => [needOf(check), check]));
  const findings: DoctorFinding[] = [];
  for (const check of distinct.values()) {
    const what = `check ${check.name}`;
    const judged = await tryWithin(withinMs, (signal) => judge(what, check, cluster, signal));
    findings.push("found" in judged ? judged.found : broken(what, judged.error));
  }
  return findings;
}

async function judge(what: string, check: Check, cluster: KubernetesCluster, signal: AbortSignal): Promise<DoctorFinding> {
  const granted = async (needed: readonly Permission[], todo: string) => {
    const answers = await Promise.all(needed.map((one) => cluster.may(one, signal)));
    const lacking = needed.filter((_, index) => !answers[index]).map(describePermission);
    return lacking.length > 0
      ? failure(what, `not granted: ${lacking.join(", ")}`, todo)
      : ok(what, "it has the permissions that it needs");
  };
  if (isJobCheck(check)) {
    const template = readJobTemplate(check.job);
    if (typeof template === "string") return failure(what, template, "Compare it with the example: lightsout file gpu-load.yaml");
    const { namespace } = template;
    const renamed = namespace === usualJobNamespace ? "" : ` | sed ${shellWord(`s/${usualJobNamespace}/${namespace}/g`)}`;
    return await granted(jobPermissions(namespace), `lightsout file rbac-checks.yaml${renamed} | kubectl apply -f -`);
  }
  const { apiVersion, kind } = check.objects;
  const right = await cluster.rightToRead(check.objects, signal);
  if (!right) return failure(what, `the cluster has no kind ${kind} in ${apiVersion}`, "Correct it: kubectl api-resources lists them");
  const [role, name] = [right.namespace ? "role" : "clusterrole", `lightsout-check-${check.name}`];
  const create = `kubectl${right.namespace ? ` -n ${shellWord(right.namespace)}` : ""} create`;
  const resource = [right.resource, right.group].filter(Boolean).join(".");
  const binding = `${create} ${role}binding ${name} --${role}=${name} --serviceaccount=kube-system:lightsout`;
  return await granted([right], `${create} ${role} ${name} --verb=list --resource=${shellWord(resource)}; ${binding}`);
}
