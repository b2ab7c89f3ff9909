import { explain, listed, present } from "#events";
import type { CheckState, ConditionCheck, ObjectQuery } from "../../../checks/port.ts";
import { baseOf, discover } from "../apply.ts";
import type { KubeClient } from "../client.ts";
import { refusal } from "../failures.ts";
import { textAt } from "../json.ts";
import type { NodeAccess } from "../nodes.ts";
import type { Permission } from "../permissions.ts";
import { compileCondition } from "./cel.ts";

/** The one right that a condition needs; `undefined` if the cluster has no such kind. */
export async function rightToRead(client: KubeClient, objects: ObjectQuery, signal?: AbortSignal): Promise<Permission | undefined> {
  const { apiVersion, kind, namespace } = objects;
  const resource = (await discover(client, apiVersion, signal)).get(kind);
  const group = apiVersion.split("/").at(-2) ?? "";
  return resource && { group, resource: resource.plural, verb: "list", ...(resource.namespaced && present({ namespace })) };
}

/** Reads the objects of a check, and evaluates its condition for each. */
export async function evaluate(access: NodeAccess, machine: string, check: ConditionCheck, signal?: AbortSignal): Promise<CheckState> {
  const { client, nodeOf } = access;
  const { apiVersion, kind, labels, name } = check.objects;
  const meets = compileCondition(check.condition);
  if (typeof meets === "string") return { is: "failed", seen: `its condition is not valid: ${meets}`, notStarted: true };
  const right = await rightToRead(client, check.objects, signal);
  if (!right) return { is: "not-yet", seen: `the cluster has no kind ${kind} in ${apiVersion}`, notStarted: true };
  const query = new URLSearchParams(present({ labelSelector: labels, fieldSelector: name && `metadata.name=${name}` }));
  const place = right.namespace === undefined ? "" : `/namespaces/${right.namespace}`;
  const path = `${baseOf(apiVersion)}${place}/${right.resource}${query.size > 0 ? `?${query}` : ""}`;
  const about = { machine, node: nodeOf(machine) };
  const convert = (object: unknown): string | undefined => {
    // The items of a built-in list lack these two fields.
    const result = meets({ apiVersion, kind, ...(object as object) }, about);
    const id = [textAt(object, "metadata", "namespace"), textAt(object, "metadata", "name")].filter(Boolean).join("/");
    return result === true ? undefined : `${id}${result === false ? "" : ` (${result})`}`;
  };
  try {
    const { items: all } = await client.list({ path, target: right.resource, operation: "list", convert, signal });
    if (all.length === 0) return { is: "not-yet", seen: `no ${kind} matches` };
    const unmet = all.filter((one) => typeof one === "string");
    if (unmet.length === 0) return { is: "passed", seen: `true for ${all.length} of ${all.length} ${right.resource}` };
    return { is: "not-yet", seen: `${check.condition.replace(/\s+/g, " ")} is not true for ${kind} ${listed(unmet)}` };
  } catch (error) {
    // Neither a missing right nor a wrong selector passes with time.
    if ([400, 403].includes(refusal(error)?.status ?? 0))
      return { is: "failed", seen: `it cannot be read: ${explain(error)}`, notStarted: true };
    throw error;
  }
}
