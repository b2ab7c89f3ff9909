import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { Code, type ContextKey, type HandlerContext, type ServiceImpl } from "@connectrpc/connect";
import type { State } from "#adapters/os/talos/gen/cosi_pb.ts";
import { definitionOf, kindsOf } from "./talos-kinds.ts";
import { type LabResource, specYaml } from "./talos-resources.ts";
import { refuse } from "./talos-rules.ts";

/** Serves Talos's resources, with errors for missing and forbidden ones. */
export function stateService(options: {
  resources: () => readonly LabResource[];
  minor: () => number;
  createdAt: () => number;
  rolesKey: ContextKey<readonly string[] | undefined>;
}): ServiceImpl<typeof State> {
  const { resources, minor, rolesKey } = options;
  const read = ({ namespace, type }: { namespace: string; type: string }, { values }: HandlerContext) => {
    const kinds = kindsOf(minor());
    const kind = kinds.find((one) => one.type === type) ?? refuse(Code.PermissionDenied, `resource type "${type}" is not supported`);
    if (kind.sensitive && !values.get(rolesKey)?.includes("os:admin")) refuse(Code.PermissionDenied, "not authorized");
    if (!kinds.some((one) => one.namespace === namespace)) refuse(Code.PermissionDenied, `namespace "${namespace}" is not supported`);
    return (namespace === "meta" ? kinds.map(definitionOf) : resources()).filter((one) => one.type === type && one.namespace === namespace);
  };
  const wire = (resource: LabResource) => ({
    resource: {
      metadata: {
        namespace: resource.namespace,
        type: resource.type,
        id: resource.id,
        version: "1",
        phase: "running",
        created: timestampFromMs(Math.round(options.createdAt())),
        // This tells talosctl that the spec is a YAML string.
        annotations: resource.text !== undefined && minor() >= 12 ? { "talos.dev/yaml-spec": "1" } : {},
      },
      spec: { yamlSpec: specYaml(resource), ...(resource.proto && { protoSpec: resource.proto }) },
    },
  });
  return {
    get({ type, namespace, id }, context) {
      const found = read({ type, namespace }, context).find((one) => one.id === id);
      return wire(found ?? refuse(Code.NotFound, `resource ${type}(${namespace}/${id}@undefined) doesn't exist`));
    },
    async *list(request, context) {
      yield* read(request, context).map(wire);
    },
  };
}
