import type { Check } from "#adapters/checks/port.ts";

/** One check of each kind, with the defaults of `checks:`. */
export const database: Check = {
  name: "database",
  objects: { apiVersion: "postgresql.cnpg.io/v1", kind: "Cluster" },
  condition: "status.readyInstances == object.spec.instances",
  when: ["before", "after"],
  within: "10m",
};
export const load: Check = { name: "load", job: "/etc/lightsout/load.yaml", when: ["after", "rebuild", "repair"], within: "30m" };
