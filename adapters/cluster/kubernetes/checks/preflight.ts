import { LightsoutError } from "#events";
import { isStartupTaint, noGpuPods } from "../../port.ts";
import type { KubeClient } from "../client.ts";
import { type ApiCall, refusal } from "../failures.ts";
import { field, items, strings, textAt } from "../json.ts";
import { amounts, requestsOf } from "../requests.ts";
import { hasLabels, labelTerm, termOf, tolerationsOf } from "../scheduling/terms.ts";
import { mapAt } from "./manifest.ts";

/** Dry-runs a Job and its pod, because admission judges only the pod. Returns the pod with the changes of admission, if it may be tried. */
export async function admitPod(client: KubeClient, create: ApiCall, namespace: string): Promise<unknown> {
  const warnings: string[] = [];
  const job = await client.call({ ...create, path: `${create.path}&dryRun=All`, onWarning: (warning) => warnings.push(warning) });
  if (field(job, "spec", "suspend") === true || field(job, "spec", "parallelism") === 0 || field(job, "spec", "completions") === 0)
    throw new LightsoutError("LO_CONFIG", "it would start no pod. Remove suspend, parallelism and completions from the Job");
  const template = field(job, "spec", "template");
  const metadata = { ...mapAt(template, "metadata"), generateName: `${textAt(job, "metadata", "name")}-` };
  const pod = { apiVersion: "v1", kind: "Pod", metadata, spec: field(template, "spec") };
  try {
    const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods?dryRun=All`;
    return await client.call({ ...create, path, operation: "try the pod of a Job", body: pod });
  } catch (error) {
    const refused = refusal(error);
    if (refused?.status !== 403) throw error;
    if (await mayCreatePods(client, create, namespace)) throw new LightsoutError("LO_CONFIG", `its pod is rejected: ${refused.message}`);
  }
  // The role of earlier releases cannot try pods. A warning about `restricted` proves nothing: Talos gives it without enforcing that level.
  const violation = warnings.map((one) => /would violate PodSecurity "baseline:.*(?="$)/.exec(one.replaceAll("\\", ""))?.[0]).find(Boolean);
  if (!violation) return pod;
  throw new LightsoutError(
    "LO_CONFIG",
    `its pod ${violation}. If ${namespace} allows that, apply the manifest again: lightsout file rbac-checks.yaml | kubectl apply -f -`,
  );
}

async function mayCreatePods(client: KubeClient, about: ApiCall, namespace: string): Promise<boolean> {
  const spec = { resourceAttributes: { namespace, resource: "pods", verb: "create" } };
  const body = { apiVersion: "authorization.k8s.io/v1", kind: "SelfSubjectAccessReview", spec };
  const review = await client.call({ ...about, path: "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", body });
  return field(review, "status", "allowed") === true;
}

/** Why the scheduler would not place the pod on the Node, even after a drain. */
export function whyUnschedulable(pod: unknown, node: unknown): string | undefined {
  const spec = field(pod, "spec");
  return unmetLabel(spec, node) ?? untoleratedTaint(spec, node) ?? missingResource(spec, node);
}

function unmetLabel(spec: unknown, node: unknown): string | undefined {
  const [term] = items(field(spec, "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms"));
  const labels = strings(field(node, "metadata", "labels"));
  const unmet = [...termOf(field(spec, "nodeSelector")), ...labelTerm(term)].find((one) => !hasLabels([one], labels));
  if (unmet?.key === noGpuPods)
    return "the Node is closed to GPU pods. The current policy exempts checks: lightsout file gpu-pods.yaml | kubectl apply -f -";
  return unmet && `its pod needs a Node with ${[unmet.key, unmet.operator, ...unmet.values].join(" ")}. Change the Job, or label the Node`;
}

function untoleratedTaint(spec: unknown, node: unknown): string | undefined {
  const tolerations = tolerationsOf(spec).filter(({ effect }) => effect === "" || effect === "NoExecute");
  for (const { effect, key = "", value = "" } of items(field(node, "spec", "taints")).map(strings)) {
    // These taints end by themselves.
    if (effect !== "NoExecute" || key.startsWith("node.kubernetes.io/") || isStartupTaint(key)) continue;
    if (!tolerations.some((one) => (one.key === "" || one.key === key) && (one.value ?? value) === value))
      return `its pod does not tolerate the taint ${key}:NoExecute. Add a toleration to the Job`;
  }
  return undefined;
}

function missingResource(spec: unknown, node: unknown): string | undefined {
  // In a template, limits have not yet become the default of requests.
  const defaulted = (key: string): object[] =>
    items(field(spec, key)).map((one) => ({
      ...mapAt(one),
      resources: { requests: { ...mapAt(one, "resources", "limits"), ...mapAt(one, "resources", "requests") } },
    }));
  const requests = requestsOf({
    spec: { ...mapAt(spec), containers: defaulted("containers"), initContainers: defaulted("initContainers") },
  });
  const allocatable = amounts(field(node, "status", "allocatable"), Number.POSITIVE_INFINITY);
  for (const [name, amount] of Object.entries(requests)) {
    const offered = allocatable[name] ?? 0;
    if (amount > offered && !name.startsWith("deviceclass.resource.kubernetes.io/"))
      return `its pod requests ${amount} ${name}, but the Node offers ${offered}. Change the Job, or check the Node`;
  }
  return undefined;
}
