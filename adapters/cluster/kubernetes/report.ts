import { type Clock, harmless, stableId } from "#events";
import { refusal } from "./failures.ts";
import { field, text, textAt } from "./json.ts";
import { type NodeAccess, readNode } from "./nodes.ts";

type Told = { readonly reason: string; readonly message: string; readonly type: "Normal" | "Warning" };

/** A core/v1 Event without its name and its object. */
function eventOf({ message, reason, type }: Told, site: string, clock: Clock) {
  const at = new Date(clock.now()).toISOString().replace(/\.\d+Z$/, "Z");
  return {
    apiVersion: "v1",
    kind: "Event",
    reason: reason.slice(0, 128),
    // kubectl prints the message to the terminal unchanged.
    message: harmless(message).slice(0, 1024).toWellFormed(),
    type,
    source: { component: "lightsout", host: site },
    firstTimestamp: at,
    lastTimestamp: at,
    count: 1,
  };
}

/** Writes a core/v1 Event on the Node. If the Node does not exist, the Event refers to it by name. */
export async function reportEvent(access: NodeAccess, clock: Clock, machine: string, event: Told, signal?: AbortSignal): Promise<void> {
  const name = access.nodeOf(machine);
  const read = await readNode(access, machine, "report", signal);
  await access.client.call({
    method: "POST",
    // Events about cluster-scoped objects live in "default"; kubectl describe finds them by the Node's uid.
    path: "/api/v1/namespaces/default/events",
    target: machine,
    operation: "report",
    body: {
      ...eventOf(event, access.site, clock),
      metadata: { generateName: `${name}.`, namespace: "default" },
      involvedObject: { apiVersion: "v1", kind: "Node", name, uid: text(field(read?.node, "metadata", "uid")) ?? name },
    },
    signal,
  });
}

/** Implements `Scheduling.tellPod`. The Event's name follows from the pod and the id, so the API refuses a second one. */
export async function reportOnPod(
  { client, site }: NodeAccess,
  clock: Clock,
  pod: string,
  { id, ...event }: Omit<Told, "type"> & { readonly id: string },
  signal?: AbortSignal,
): Promise<boolean> {
  const [namespace = "", name = ""] = pod.split("/");
  const about = { target: pod, operation: "write an Event", signal };
  try {
    // kubectl describe finds Events by the uid.
    const read = await client.call({ method: "GET", path: `/api/v1/namespaces/${namespace}/pods/${name}`, ...about });
    const uid = textAt(read, "metadata", "uid");
    const body = {
      ...eventOf({ ...event, type: "Normal" }, site, clock),
      metadata: { name: `lightsout.${stableId(uid, id)}`, namespace },
      involvedObject: { apiVersion: "v1", kind: "Pod", namespace, name, uid },
    };
    await client.call({ method: "POST", path: `/api/v1/namespaces/${namespace}/events`, body, ...about });
    return true;
  } catch (error) {
    const status = refusal(error)?.status ?? 0;
    if (![403, 404, 409].includes(status)) throw error;
    return status !== 403;
  }
}
