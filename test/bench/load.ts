import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { millis, programOf, thisCheckout } from "./fleet-rig.ts";

const probe = `import { writeSync } from "node:fs"; process.on("exit", () => writeSync(3, JSON.stringify(process.resourceUsage())));`;

/** Each command loads its modules and then stops, because the folder is empty. */
const commands = {
  serve: { args: ["serve", "--config", "none.yaml"], says: "none.yaml does not exist" },
  status: { args: ["status", "--help"], says: "Usage:" },
};

const median = (values: readonly number[]) => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;

function measure(checkout: string, { args, says }: typeof commands.serve, folder: string): { ms: number; mebibytes: number } {
  const line = ["--import", `data:text/javascript,${encodeURIComponent(probe)}`, programOf(checkout), ...args];
  // Without the caller's variables, so that neither has a compile cache.
  const { output } = spawnSync(process.execPath, line, { cwd: folder, env: { HOME: folder }, stdio: ["ignore", "pipe", "pipe", "pipe"] });
  const said = `${output[1]}${output[2]}`;
  if (!said.includes(says)) throw new Error(`${args.join(" ")} in ${checkout} did not print "${says}": ${said}`);
  const { maxRSS, systemCPUTime, userCPUTime } = JSON.parse(String(output[3]));
  return { ms: (userCPUTime + systemCPUTime) / 1000, mebibytes: maxRSS / 1024 };
}

/** The processor time and peak memory of loading a command, with Node's own start, beside those of another checkout. They take turns. */
export async function load(): Promise<Record<string, number>> {
  const options = { against: { type: "string" }, rounds: { type: "string", default: "21" } } as const;
  const { values } = parseArgs({ args: process.argv.slice(3), options });
  const other = values.against && resolve(process.env.INIT_CWD ?? "", values.against);
  if (!other || !existsSync(programOf(other))) throw new Error('--against must name a checkout in which "npm run build" has run');
  const length = Number(values.rounds);
  if (!Number.isInteger(length) || length < 1) throw new Error(`--rounds takes a positive number, not ${values.rounds}`);
  const folder = mkdtempSync(join(tmpdir(), "lightsout-bench-"));
  const ratios: Record<string, number> = {};
  try {
    for (const [name, command] of Object.entries(commands)) {
      const rounds = Array.from({ length }, () => [thisCheckout, other].map((checkout) => measure(checkout, command, folder)));
      const [ours, theirs] = [0, 1].map((side) => {
        const [ms, mebibytes] = [rounds.map((round) => round[side].ms), rounds.map((round) => round[side].mebibytes)];
        return `${millis(median(ms))} and ${Math.round(median(mebibytes))} MiB`;
      });
      process.stdout.write(`${name}: ${ours}, against ${theirs} (medians of ${length})\n`);
      ratios[name] = Math.round(median(rounds.map(([one, two]) => one.ms / two.ms)) * 100) / 100;
    }
    return ratios;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
