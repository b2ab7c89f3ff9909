import { nodeLoad } from "#adapters/cluster/kubernetes/scheduling/node.ts";
import type { BoundPod, Template } from "#adapters/scheduling/port.ts";
import { selects } from "../shapes.ts";

/** A machine in service that runs these pods, in a pool with `consolidate`. Each device claim takes one device. */
export function busyMember({ room: { devices }, ...offer }: Template, pods: readonly BoundPod[], more: object = {}) {
  const freeDevices = devices.slice(pods.flatMap(({ shape }) => shape.devices).length);
  const node = nodeLoad({ offer, ready: true, cordoned: false }, { pods, daemons: [], devices, freeDevices }, []);
  const machine = { node: offer.node, pool: "all" };
  return { name: offer.node, machine, node, state: "serving", scale: { consolidate: true }, learned: {}, ...more };
}

/** The argument of `chooseSurplus` for one pool of these machines. */
export function choosingAmong(members: readonly ReturnType<typeof busyMember>[], { minimum = 0, earlier = [] } = {}) {
  const serving = members.filter(({ state }) => state === "serving");
  return {
    fleet: { members: new Map(members.map((one) => [one.name, one])), pools: new Map([["all", { name: "all", members, minimum }]]) },
    load: { pending: [], nodes: new Map(members.map(({ name, node }) => [name, node])) },
    busy: serving.filter(({ node }) => node.pods.length > 0),
    empty: serving.filter(({ node }) => node.pods.length === 0),
    keptForNow: [],
    earlier,
    selects,
  };
}
