import { LightsoutError } from "#events";
import type { ClusterChecks, JobCheck, JobName, JobOptions } from "../../../checks/port.ts";
import { type ApiCall, refusal } from "../failures.ts";
import { field, textAt } from "../json.ts";
import { type NodeAccess, nodePath } from "../nodes.ts";
import { claims } from "../pods.ts";
import { quantity } from "../requests.ts";
import { conditionOf, stateOf } from "./job-state.ts";
import { checkedLabel, digest, jobOf } from "./manifest.ts";
import { admitPod, whyUnschedulable } from "./preflight.ts";
import { readJobTemplate } from "./template.ts";

const jobsIn = (namespace: string) => `/apis/batch/v1/namespaces/${encodeURIComponent(namespace)}/jobs`;

/** The Jobs of checks. A Job's name follows from its id, so the API refuses a second one. */
export function createJobs({ client, nodeOf, site }: NodeAccess): Omit<ClusterChecks, "evaluate"> {
  const callUnless = (status: number, call: ApiCall) =>
    client.call(call).catch((error: unknown) => {
      if (refusal(error)?.status !== status) throw error;
    });
  const removeJob = async ({ name, namespace }: JobName, signal?: AbortSignal) => {
    // By default the API leaves the pods of a Job behind.
    const body = { apiVersion: "v1", kind: "DeleteOptions", propagationPolicy: "Background" };
    await callUnless(404, { method: "DELETE", path: `${jobsIn(namespace)}/${name}`, target: name, operation: "remove Job", body, signal });
  };
  /** The Job of a check, and the request that creates it. */
  const prepare = async (machine: string, check: JobCheck, id: string, signal?: AbortSignal, options: JobOptions = {}) => {
    const template = readJobTemplate(check.job);
    if (typeof template === "string") throw new LightsoutError("LO_CONFIG", template);
    const { namespace } = template;
    const name = `${check.name}-${digest(site, id)}`;
    const mark = digest(site, machine);
    const { ignoresNode, isPreemptible = false } = options;
    const found = await callUnless(404, {
      method: "GET",
      path: nodePath(nodeOf(machine)),
      target: machine,
      operation: "read Node",
      signal,
    });
    // The Node of a machine that is down does not show what the machine will offer.
    const node = !ignoresNode && conditionOf(found, "Ready", "True") ? found : undefined;
    const capacityOf = (resource: string): number => {
      const capacity = quantity(field(found, "status", "capacity", resource));
      if (node && !capacity) throw new LightsoutError("LO_CONFIG", `the Node offers no ${resource}. Check its device plugin`);
      return capacity || 1;
    };
    const body = jobOf(template.manifest, check, { name, namespace, node: nodeOf(machine), mark, capacityOf, isPreemptible });
    // Strict, because a misspelt key in the template could leave a Job that tests nothing.
    const path = `${jobsIn(namespace)}?fieldValidation=Strict`;
    const create: ApiCall = { method: "POST", path, target: machine, operation: "create Job", body, signal };
    return { namespace, name, mark, create, node };
  };
  return {
    removeJob,
    hasClaims({ job }) {
      const template = readJobTemplate(job);
      return typeof template !== "string" && claims(field(template.manifest, "spec", "template")).length > 0;
    },
    async tryJob(machine, check, signal, options) {
      const { create, namespace, node } = await prepare(machine, check, "dry run", signal, options);
      const pod = await admitPod(client, create, namespace);
      const why = node === undefined ? undefined : whyUnschedulable(pod, node);
      if (why) throw new LightsoutError("LO_CONFIG", why);
    },
    async startJob(machine, check, id, signal, options) {
      const { create, mark, name, namespace } = await prepare(machine, check, id, signal, options);
      const query = new URLSearchParams({ labelSelector: `${checkedLabel}=${mark}` });
      const { items: there } = await client.list({
        path: `${jobsIn(namespace)}?${query}`,
        target: machine,
        operation: "list Jobs",
        signal,
      });
      const names = there.map((job) => textAt(job, "metadata", "name"));
      for (const other of names) if (other !== name && !options?.isPreemptible) await removeJob({ namespace, name: other }, signal);
      if (!names.includes(name)) await callUnless(409, create);
      return { namespace, name };
    },
    async jobState(machine, { name, namespace }, signal) {
      const job = await callUnless(404, {
        method: "GET",
        path: `${jobsIn(namespace)}/${name}`,
        target: machine,
        operation: "read Job",
        signal,
      });
      if (job === undefined) return { is: "failed", seen: `the Job ${namespace}/${name} was deleted`, interrupted: true };
      if (conditionOf(job, "Complete", "True")) return { is: "passed", seen: "its Job succeeded" };
      const query = new URLSearchParams({ labelSelector: `job-name=${name}` });
      const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods?${query}`;
      return stateOf(job, (await client.list({ path, target: machine, operation: "list pods", signal })).items);
    },
  };
}
