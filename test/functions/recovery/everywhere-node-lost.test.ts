import nodeLost from "#functions/recovery/node-lost.ts";
import { agreeing, machine, tellEverywhere } from "../everywhere.ts";

tellEverywhere({ spec: nodeLost, data: { machine }, prepare: (world) => world.machine(machine).hang(), ends: "on", off: 1, on: 1 }, [
  ["honest", "crash"],
  ["honest", "stop"],
  ["slow", "crash"],
  ["lying", "stop"],
  ["answer-losing", "crash"],
]);

tellEverywhere(
  {
    ...{ spec: nodeLost, where: "with only Wake-on-LAN", data: { machine }, facts: { switchedBy: "wol" }, meanwhile: agreeing },
    ...{ prepare: (world) => world.machine(machine).press("off"), ends: "on", off: 0, on: 1, looks: 2 },
  },
  [["honest", "crash"]],
);
