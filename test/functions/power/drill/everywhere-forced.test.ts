import drill from "#functions/power/drill.ts";
import { agreeing, machine, tellEverywhere } from "../../everywhere.ts";

const data = { machine, forceOff: true };

tellEverywhere({ spec: drill, where: "with a forced power-off", data, meanwhile: agreeing, ends: "on", off: 2, on: 2, looks: 2 }, [
  ["honest", "crash"],
  ["answer-losing", "stop"],
]);
