// `npm run test:real-time`: recovers a hung machine of the lab through a real driver, whose timeouts and retries ignore fake time.
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { Argument, Command } from "commander";
import { type RuntimeLog, systemClock } from "#events";
import { backInService, recovered, type Scene, smallRack, startScene, type Written } from "#test/e2e/lab.ts";
import type { RackMachine } from "#test/lab/rack.ts";

const machine = "gpu";
const bootMs = 60_000;

const bmcs: Record<string, { kind: RackMachine["bmc"]; degrade(rack: Scene["rack"]): void }> = {
  redfish: { kind: "dell", degrade: (rack) => Object.assign(rack.bmcs.get(machine), { requestMs: 2500 }) },
  ipmi: { kind: "ipmi", degrade: (rack) => Object.assign(rack.host(machine).faults, { loss: 0.2 }) },
};

const command = new Command("npm run test:real-time --")
  .addArgument(new Argument("[names...]", "the recoveries to run; default: all").choices(Object.keys(bmcs)))
  .option("--seed <number>", "decides which packets are lost; default: a fresh one")
  .option("--story", "print every step")
  .parse();
const seed = Number(command.opts().seed ?? randomInt(1, 2 ** 30));
if (!Number.isInteger(seed)) command.error(`error: --seed needs a whole number, not "${command.opts().seed}"`);

const say = (line: string) => void process.stdout.write(`${line}\n`);
const secondsSince = (start: number): number => Math.round((systemClock.mono() - start) / 1000);

function storyOf(name: string): RuntimeLog {
  const start = systemClock.mono();
  const tell = (line: string) => say(`[${name}, ${secondsSince(start)} s] ${line}`);
  return { fact: (run, fact) => tell(`${run.function}: ${JSON.stringify(fact)}`), note: (level, message) => tell(`${level}: ${message}`) };
}

/** The lab shortens these waits. Without them, the grace period is learned from the drill, as on a real site. */
function useDefaultWaits(config: Written): void {
  delete config.patience;
  delete config.grace;
}

async function drill(scene: Scene): Promise<void> {
  await scene.call("POST", "/v1/events", { type: "drill-requested", data: { machine } });
  await scene.decide(await scene.question(machine), true);
  assert.partialDeepStrictEqual((await scene.ended(machine, "drill")).last, { is: "finished", status: "ok" });
}

/** Returns the measured times. No time is asserted, because the host may be busy. */
async function hangAndRecover(scene: Scene): Promise<string> {
  const { kube } = scene.rack;
  kube.addPod({ name: "db-0", node: machine, owner: "StatefulSet" });
  await scene.sleep(60_000);
  const { failover } = await scene.call("GET", `/v1/machines/${machine}/why`);
  const before = scene.counts(machine);
  const hungAt = systemClock.mono();
  const secondsUntil = (what: string, isMet: () => boolean) => scene.until(what, isMet).then(() => secondsSince(hungAt));
  const hasMoved = () =>
    kube.pods().some(({ metadata, spec, status }) => metadata.name === "db-0" && spec.nodeName !== machine && status.phase === "Running");

  scene.host(machine).faults.hang = true;
  const cut = await secondsUntil("the power-off", () => scene.counts(machine).off > before.off);
  const moved = await secondsUntil("the pod on another machine", hasMoved);
  assert.deepEqual(await recovered(scene, machine), { ...backInService, ...before, off: before.off + 1, on: before.on + 1 });
  const predicted = Math.round(failover.hungMs / 1000);
  return `off after ${cut} s, pod running after ${moved} s (predicted: ${predicted} s), back in service after ${secondsSince(hungAt)} s`;
}

async function play(name: string): Promise<void> {
  const cleanups: (() => unknown)[] = [];
  try {
    const scene = await startScene(
      { onTestFinished: (cleanup) => cleanups.unshift(cleanup) },
      {
        machines: smallRack(bmcs[name].kind, { bootMs }),
        scale: 1,
        clock: systemClock,
        seed,
        withTalos: true,
        change: useDefaultWaits,
        prepare: bmcs[name].degrade,
        log: command.opts().story && storyOf(name),
      },
    );
    await drill(scene);
    say(`✔ ${name}: ${await hangAndRecover(scene)}`);
  } catch (error) {
    say(`✘ ${name}: ${error}`);
    process.exitCode = 1;
  } finally {
    for (const cleanup of cleanups) await cleanup();
  }
}

say(`seed ${seed}`);
await Promise.all((command.args.length > 0 ? command.args : Object.keys(bmcs)).map(play));
