import type { Fault, FleetPicture, RuntimeContext } from "#events";
import type { Dependency, Role } from "./rules/find.ts";

type Instance = Pick<RuntimeContext, "picture">;

/**
 * The dependencies of each Lightsout instance, because each instance resolves names on its own host. They are not a field of
 * `RuntimeContext`, because that type is public.
 */
const byInstance = new WeakMap<FleetPicture, ReadonlyMap<string, readonly Dependency[]>>();

/** Keeps the last dependencies in memory for the prediction of readiness. */
export function keepDependencies({ picture }: Instance, dependencies: readonly Dependency[]): void {
  const byMachine = new Map<string, Dependency[]>();
  for (const dependency of dependencies)
    for (const machine of dependency.selfHosted) byMachine.set(machine, [...(byMachine.get(machine) ?? []), dependency]);
  byInstance.set(picture, byMachine);
}

/** The server in this role that a machine's recovery needs, if the machine may run that server itself. */
export const selfHostedBy = ({ picture }: Instance, machine: string, role: Role): Dependency | undefined =>
  byInstance
    .get(picture)
    ?.get(machine)
    ?.find((dependency) => dependency.role === role);

/** The subject of a dependency's problem. */
export const subjectOf = ({ location, role }: Dependency): string => `${role}-${location.id}`;

/** The fault that an operator can accept for a machine that a dependency leaves unprotected. */
export const faultOf = (dependency: Dependency, machine: string): Fault => ({
  subject: subjectOf(dependency),
  machine,
  key: "unprotected",
});
