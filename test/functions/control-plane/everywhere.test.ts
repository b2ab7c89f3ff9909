import controlPlaneLost from "#functions/control-plane/control-plane-lost.ts";
import { agreeing, machine, type Story, tellEverywhere } from "../everywhere.ts";
import { lostControlPlane, noteOutage } from "./outage.ts";

const story: Story = {
  spec: controlPlaneLost,
  data: lostControlPlane(machine),
  facts: { role: "control-plane" },
  etcd: true,
  stored: (store, now) => noteOutage(store, now, [machine]),
  prepare: (world) => world.machine(machine).hang(),
  meanwhile: agreeing,
  ends: "on",
  looks: 2,
  off: 1,
  on: 1,
};

tellEverywhere(story, [
  ["honest", "crash"],
  ["answer-losing", "stop"],
]);
