import type { Diagnosis } from "#adapters/operator/port.ts";
import nodeLost from "#functions/recovery/node-lost.ts";
import repair from "#functions/repair/repair.ts";
import type { FakeWorld, SicknessKind } from "#functions/testing/mod.ts";
import { machine, tellEverywhere } from "../everywhere.ts";

const since = new Date(0).toISOString();

/** Makes the machine sick until its power is cycled. No watcher runs here, so its diagnosis is given. */
const sick = (kind: SicknessKind, found: Pick<Diagnosis, "code" | "remedy" | "podsCanEnd">) => (world: FakeWorld) => {
  const { sickness } = world.machine(machine);
  sickness.begin(kind, { curedBy: "power-cycle" });
  const diagnosis = { ...found, summary: kind, cause: kind, causeSince: since, since, lasting: true, evidence: [], next: {} };
  Object.assign(world.ports.diagnoses, { of: async () => (sickness.all().length > 0 ? diagnosis : undefined) });
};

const story = { spec: repair, data: { machine, reason: "sick" }, ends: "on", off: 1, on: 1, looks: 1 } as const;

tellEverywhere(
  {
    ...story,
    where: "with a dead kubelet",
    facts: { repair: "power-cycle" },
    prepare: sick("dead-kubelet", { code: "kubelet-down", remedy: { level: "restart", service: "kubelet" }, podsCanEnd: false }),
  },
  [["answer-losing", "crash"]],
);

tellEverywhere(
  {
    ...story,
    where: "with a drain",
    facts: { repair: "power-cycle" },
    prepare: sick("startup-taint", { code: "network-not-ready", remedy: { level: "reboot" }, podsCanEnd: true }),
    reboots: 1,
  },
  [["honest", "stop"]],
);

tellEverywhere(
  {
    ...story,
    spec: nodeLost,
    where: "by its power button",
    data: { machine },
    prepare(world) {
      Object.assign(world.ports.talos, { absent: true });
      world.machine(machine).system.faults.silent = true;
      world.machine(machine).sickness.begin("dead-kubelet");
    },
  },
  [["honest", "crash"]],
);
