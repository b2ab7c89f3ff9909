import { create } from "@bufbuild/protobuf";
import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError, type ServiceImpl } from "@connectrpc/connect";
import type { Template } from "../scheduling/port.ts";
import { type CloudProvider, type Options, Options_OldDurationSchema, State } from "./gen/externalgrpc_pb.ts";
import type { Group, Instance, NodeGroups } from "./port.ts";

/** Answers the calls of cluster-autoscaler. The two about prices are optional, and answer *unimplemented*. */
export function createService(port: NodeGroups, gpuLabel: string): Partial<ServiceImpl<typeof CloudProvider>> {
  const all = async () => [...(await port.view()).groups.values()];
  const find = async (id: string) => {
    const group = (await port.view()).groups.get(id);
    if (group) return group;
    throw new ConnectError(`pool ${JSON.stringify(id)} is not managed by cluster-autoscaler`, Code.NotFound);
  };
  return {
    async refresh() {
      port.refresh();
      // If this fails, cluster-autoscaler skips its loop. It would take a failed NodeGroups for "no groups".
      await port.view();
      return {};
    },
    cleanup: () => ({}),
    gPULabel: () => ({ label: gpuLabel }),
    async getAvailableGPUTypes() {
      const types = (await all()).flatMap(({ templates }) => templates.flatMap((template) => gpuTypeOf(template, gpuLabel) ?? []));
      return { types: Object.fromEntries(types.map((type) => [type, {}])) };
    },
    nodeGroups: async () => ({ groups: (await all()).map(groupOf) }),
    async nodeGroupForNode({ node }) {
      const group = node && (await port.view()).groupOf(node);
      return { group: group ? groupOf(group) : {} };
    },
    nodeGroupTargetSize: async ({ id }) => ({ target: (await find(id)).target }),
    nodeGroupNodes: async ({ id }) => ({ instances: (await find(id)).instances.map(instanceOf) }),
    async nodeGroupTemplateNodeInfo({ id }) {
      const template = (await find(id)).next();
      // With this code cluster-autoscaler skips the group. Any other ends its loop for all groups.
      if (!template) throw new ConnectError(`no machine of pool ${id} has been seen in service yet`, Code.Unimplemented);
      const node = nodeOf(template, gpuLabel);
      return { oldNode: node, node };
    },
    nodeGroupGetOptions: async ({ defaults, id }) => (defaults ? { options: optionsOf(await find(id), defaults) } : {}),
    async nodeGroupIncreaseSize({ delta, id }, { signal }) {
      if (delta <= 0) throw new ConnectError(`delta must be positive, but is ${delta}`, Code.InvalidArgument);
      await port.increase(id, delta, signal);
      return {};
    },
    async nodeGroupDecreaseTargetSize({ delta, id }, { signal }) {
      if (delta >= 0) throw new ConnectError(`delta must be negative, but is ${delta}`, Code.InvalidArgument);
      await port.decrease(id, -delta, signal);
      return {};
    },
    async nodeGroupDeleteNodes({ id, nodes }, { signal }) {
      await port.remove(id, nodes, signal);
      return {};
    },
  };
}

const groupOf = ({ id, max, min, target }: Group) => ({ id, min, max, debug: `pool ${id}: ${target} awake, ${max - target} can be woken` });

const states = { running: State.RUNNING, creating: State.CREATING, deleting: State.DELETING };
const otherErrorClass = 99;

const instanceOf = ({ failure, id, state }: Instance) => ({
  id,
  status: { state: states[state], failure: failure === undefined ? {} : { code: "WakeFailed", message: failure, class: otherErrorClass } },
});

const gpuTypeOf = ({ allocatable, labels }: Template, gpuLabel: string): string | undefined =>
  labels[gpuLabel] ?? (Object.entries(allocatable).some(([key, count]) => key.endsWith("/gpu") && count > 0) ? "true" : undefined);

/** cluster-autoscaler subtracts the share of DaemonSets itself. */
function nodeOf(template: Template, gpuLabel: string) {
  const quantity = (amount: number) => ({ text: Number.isInteger(amount) ? `${amount}` : `${Math.round(amount * 1000)}m` });
  const allocatable = Object.fromEntries(Object.entries(template.allocatable).map(([key, amount]) => [key, quantity(amount)]));
  const gpu = gpuTypeOf(template, gpuLabel);
  return {
    metadata: { name: template.node, labels: { ...template.labels, ...(gpu !== undefined && { [gpuLabel]: gpu }) } },
    spec: { taints: [...template.taints] },
    status: { capacity: allocatable, allocatable, conditions: [{ type: "Ready", status: "True" }] },
  };
}

/** The answer replaces all defaults, so it repeats them. Times only become longer. */
function optionsOf({ provisionMs, unneededMs }: Group, defaults: Options): Options {
  const atLeast = (minMs: number, given: Options["unneeded"], old: Options["oldUnneeded"]) => {
    const ms = Math.ceil(Math.max(minMs, given ? durationMs(given) : Number(old?.nanoseconds ?? 0) / 1e6));
    return [durationFromMs(ms), create(Options_OldDurationSchema, { nanoseconds: BigInt(ms) * 1_000_000n })] as const;
  };
  const [unneeded, oldUnneeded] = atLeast(unneededMs, defaults.unneeded, defaults.oldUnneeded);
  const [provision, oldProvision] = atLeast(provisionMs, defaults.provision, defaults.oldProvision);
  return { ...defaults, unneeded, oldUnneeded, provision, oldProvision };
}
