import { LightsoutError, shellWord } from "#events";
import type { CheckState, ClusterChecks, JobCheck, JobName } from "../../../checks/port.ts";
import { type ApiCall, refusal } from "../failures.ts";
import { field, items, textAt } from "../json.ts";
import type { NodeAccess } from "../nodes.ts";
import { claims } from "../pods.ts";
import { checkedLabel, digest, jobOf } from "./manifest.ts";
import { readJobTemplate } from "./template.ts";

/** How many lines of a log a failure quotes. */
const lastLines = 10;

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
  const prepare = (machine: string, check: JobCheck, id: string, signal?: AbortSignal) => {
    const template = readJobTemplate(check.job);
    if (typeof template === "string") throw new LightsoutError("LO_CONFIG", template);
    const { namespace } = template;
    const name = `${check.name}-${digest(site, id)}`;
    const mark = digest(site, machine);
    const body = jobOf(template.manifest, check, { name, namespace, node: nodeOf(machine), mark });
    // Strict, because a misspelt key in the template could leave a Job that tests nothing.
    const path = `${jobsIn(namespace)}?fieldValidation=Strict`;
    const create: ApiCall = { method: "POST", path, target: machine, operation: "create Job", body, signal };
    return { namespace, name, mark, create };
  };
  return {
    removeJob,
    hasClaims({ job }) {
      const template = readJobTemplate(job);
      return typeof template !== "string" && claims(field(template.manifest, "spec", "template")).length > 0;
    },
    async tryJob(machine, check, signal) {
      const { create } = prepare(machine, check, "dry run", signal);
      await client.call({ ...create, path: `${create.path}&dryRun=All` });
    },
    async startJob(machine, check, id, signal) {
      const { create, mark, name, namespace } = prepare(machine, check, id, signal);
      const query = new URLSearchParams({ labelSelector: `${checkedLabel}=${mark}` });
      const { items: there } = await client.list({
        path: `${jobsIn(namespace)}?${query}`,
        target: machine,
        operation: "list Jobs",
        signal,
      });
      const names = there.map((job) => textAt(job, "metadata", "name"));
      for (const other of names) if (other !== name) await removeJob({ namespace, name: other }, signal);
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
      if (job === undefined) return { is: "failed", seen: `somebody has removed the Job ${namespace}/${name}` };
      if (conditionOf(job, "Complete", "True")) return { is: "passed", seen: "its Job succeeded" };
      const query = new URLSearchParams({ labelSelector: `job-name=${name}` });
      const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods?${query}`;
      return stateOf(job, (await client.list({ path, target: machine, operation: "list pods", signal })).items);
    },
  };
}

const conditionOf = (object: unknown, type: string, status: string): unknown =>
  items(field(object, "status", "conditions")).find((one) => field(one, "type") === type && field(one, "status") === status);

const reasonOf = (state: unknown): string => [textAt(state, "reason"), textAt(state, "message")].filter(Boolean).join(": ");

function stateOf(job: unknown, pods: readonly unknown[]): CheckState {
  const created = (pod: unknown) => textAt(pod, "metadata", "creationTimestamp");
  const pod = pods.toSorted((a, b) => created(a).localeCompare(created(b))).at(-1);
  const containers = ["initContainerStatuses", "containerStatuses"].flatMap((key) => items(field(pod, "status", key)));
  const trouble = containers.map(failureOf).find(Boolean) || reasonOf(field(pod, "status"));
  const failed = conditionOf(job, "Failed", "True");
  if (failed) return { is: "failed", seen: `its Job failed: ${trouble || reasonOf(failed)}` };
  if (pod === undefined) {
    const namespace = textAt(job, "metadata", "namespace");
    return { is: "not-yet", seen: `its Job has no pod (kubectl -n ${shellWord(namespace)} get events says why)` };
  }
  const waiting = containers.map((one) => reasonOf(field(one, "state", "waiting"))).find(Boolean);
  const why = trouble || waiting || reasonOf(conditionOf(pod, "PodScheduled", "False"));
  return { is: "not-yet", seen: `its pod is ${textAt(pod, "status", "phase") || "Pending"}${why && `: ${why}`}` };
}

/** How a container failed, with the end of its log. Empty if it has not. */
function failureOf(container: unknown): string {
  const ended = field(container, "state", "terminated") ?? field(container, "lastState", "terminated");
  const code = field(ended, "exitCode");
  if (ended === undefined || code === 0) return "";
  const reason = textAt(ended, "reason");
  const lines = textAt(ended, "message")
    .split("\n")
    .map((line) => line.replace(/[\s\p{Cc}]+/gu, " ").trim())
    .filter(Boolean);
  const log = lines.length > 0 ? `; its log ends: ${lines.slice(-lastLines).join(" / ")}` : "";
  return `${textAt(container, "name")} exited with ${code}${reason && reason !== "Error" ? ` (${reason})` : ""}${log}`;
}
