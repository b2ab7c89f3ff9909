import type { Talos } from "#adapters/os/port.ts";
import { serverComponents } from "../shared/rules/upgrade/kubernetes-path.ts";
import { lineOf } from "./configs.ts";
import type { FakeSystem } from "./system.ts";
import type { TalosContext } from "./talos-context.ts";

/** The line that a component logs before it exits; `undefined` if its configured version runs. */
export const crashOf = ({ configuration, faults }: FakeSystem, component: string): string | undefined =>
  faults.badComponents?.[`${component}:${lineOf(configuration, component)}`];

/** The static pods of one fake machine, and their logs. */
export function createFakeStaticPods({ machine: { facts, system }, read }: TalosContext): Pick<Talos, "staticPods" | "containerLog"> {
  const components = facts.role === "control-plane" ? serverComponents : [];
  return {
    staticPods: () =>
      read("static pods", () =>
        components.map((component) => {
          const ready = crashOf(system, component) === undefined;
          return { id: `kube-system/${component}-${facts.node}`, ready, ...(!ready && { reason: "CrashLoopBackOff" }) };
        }),
      ),
    containerLog: (id) => read(`logs ${id}`, () => crashOf(system, id.split(":").at(-1) ?? id)?.split("\n") ?? []),
  };
}
