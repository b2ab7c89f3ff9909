import type { PendingPod } from "../../../scheduling/port.ts";
import type { KubeClient } from "../client.ts";
import { refusal } from "../failures.ts";
import { createLoadIndex, isAbsent } from "./load.ts";
import { completePod, podFacts } from "./pod.ts";
import type { Row, Table } from "./table.ts";

/** Implements `Scheduling.pod`. It also reads what the pod refers to, so it needs no watch. */
export async function readPod(client: KubeClient, name: string, signal?: AbortSignal): Promise<PendingPod | string | undefined> {
  const [, namespace, pod] = /^([a-z0-9-]+)\/([a-z0-9][a-z0-9.-]*)$/.exec(name) ?? [];
  if (pod === undefined) return undefined;
  const about = { target: name, operation: "read pod", signal };
  const object = await client.call({ method: "GET", path: `/api/v1/namespaces/${namespace}/pods/${pod}`, ...about }).catch((error) => {
    if (refusal(error)?.status !== 404) throw error;
  });
  if (object === undefined) return undefined;
  const facts = podFacts(object);
  if (typeof facts === "string") return facts;
  if (facts.node) return `it is bound to the Node ${facts.node}`;

  const fill = async ({ convert, path, replace }: Table<unknown>) => {
    try {
      replace((await client.list({ path, convert, ...about })).items as Row<unknown>[]);
    } catch (error) {
      if (!isAbsent(path, error)) throw error;
    }
  };
  const { related, tables } = createLoadIndex();
  if (facts.uses) await Promise.all([tables.volumes, tables.claims, tables.classes].map(fill));
  return completePod(facts, related);
}
