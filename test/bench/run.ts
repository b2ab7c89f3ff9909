import { cli } from "./cli.ts";
import { dashboard } from "./dashboard.ts";
import { evict } from "./evict.ts";
import { fleet } from "./fleet.ts";
import { hall } from "./hall/bench.ts";
import { latency } from "./latency.ts";
import { load } from "./load.ts";
import { memory } from "./memory.ts";
import { netboot } from "./netboot.ts";
import { plan } from "./plan.ts";
import { quiet } from "./quiet.ts";
import { quietDay } from "./quiet-day.ts";
import { report } from "./report.ts";
import { rollout } from "./rollout.ts";
import { runs } from "./runs.ts";
import { scaling } from "./scaling/bench.ts";
import { slowReaders } from "./slow-readers.ts";
import { spare } from "./spare.ts";
import { surplus } from "./surplus.ts";
import { sweep } from "./sweep.ts";
import { wake } from "./wake.ts";
import { why } from "./why.ts";
import { workers } from "./workers.ts";

/** `npm run bench -- <name>`: figures side by side in one run, ending with one JSON line whose `ratios` hold them. */
const benches: Readonly<Record<string, () => Promise<Readonly<Record<string, number>>>>> = {
  cli,
  dashboard,
  evict,
  fleet,
  hall,
  latency,
  load,
  memory,
  netboot,
  plan,
  quiet,
  "quiet-day": quietDay,
  report,
  rollout,
  runs,
  scaling,
  "slow-readers": slowReaders,
  spare,
  surplus,
  sweep,
  wake,
  why,
  workers,
};

const name = process.argv[2] ?? "runs";
const bench = benches[name];
if (!bench) {
  process.stderr.write(`there is no bench "${name}"; there are ${Object.keys(benches).join(", ")}\n`);
  process.exitCode = 2;
} else {
  const ratios = await bench();
  process.stdout.write(`${JSON.stringify({ bench: name, ratios })}\n`);
}
