import { type Drill, drillPassed, drillRequested, perRequest, RefusedError, type Step, TerminalError } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { defineRunbook } from "../shared/define/runbook.ts";
import { hardwareOf } from "../shared/fleet/drills.ts";
import { previewDrill } from "../shared/previews/power.ts";
import type { Agents } from "../shared/rules/journals.ts";
import { probeWhileOff, proveAlive, requireSignOfLife } from "../shared/steps/alive.ts";
import { clearNextStart } from "../shared/steps/boot.ts";
import { finishRestart, takingDown } from "../shared/steps/bring-back.ts";
import { detachedOrAgreed } from "../shared/steps/detached.ts";
import { cordonAndDrain, takeOutOfService } from "../shared/steps/drain.ts";
import { startGuests } from "../shared/steps/guests.ts";
import { stayOff } from "../shared/steps/power.ts";
import { noteBefore, proveReturned } from "../shared/steps/service.ts";
import { noteSleep } from "../shared/steps/sleeper.ts";
import { switchOn } from "../shared/steps/switch-on.ts";
import { inAnyBoot, noteLastAgents } from "../shared/steps/takes-pods.ts";
import { uncordonWhenBack } from "../shared/steps/uncordon-verified.ts";
import { wakeFirst } from "../shared/steps/wake-first.ts";
import { requireWayToSwitchOff } from "../shared/steps/wake-only.ts";
import { type Agreed, agreeToDrill } from "./steps/drill/agree.ts";
import { measureBmcSpeed } from "./steps/drill/bmc-speed.ts";
import { calibrate, withoutUnsentReboot } from "./steps/drill/calibrate.ts";
import { contradictedOff } from "./steps/drill/contradicted-off.ts";
import { proveOutlets, type Shown, switchOffForDrill } from "./steps/drill/drilled-outlets.ts";
import { type Forced, forcedCycle, untilImagesAreWritten, whyPodsStay, withForcedBoot } from "./steps/drill/forced-cycle.ts";
import { contradictedLink, noteOnlineHosts } from "./steps/drill/host-link.ts";

/**
 * After approval, drain and power-cycle a machine and measure how long that takes, to verify that it can be fenced and comes back. Its
 * outlets are also turned off and on, to verify that they feed it. A second cycle tests the forced power-off, if that is requested. A
 * reboot calibrates its boot signal.
 */
export default defineRunbook(
  {
    id: "drill",
    revision: 7,
    ifInterrupted: {
      after: takingDown,
      async finish(run) {
        await finishRestart({ ...run, entries: withForcedBoot(withoutUnsentReboot(run.entries, run.acts), run.acts) });
        throw new RefusedError(`The drill was interrupted, so it has no result. ${run.machine} is in service again`, {
          hint: `lightsout drill ${run.machine}`,
        });
      },
    },
    on: drillRequested,
    acts: ["cordon", "os-shutdown", "power-off", "force-off", "mains-off", "mains-on", "boot-once", "power-on", "os-reboot"],
    aim: "on",
    question: (machine) => `May Lightsout power-cycle ${machine} as a drill?`,
    timeout: "4h",
    traits: {
      operation: "a drill",
      worksOn: "machine",
      acceptsHypervisor: true,
      takesOverFrom: [],
      quietHours: "waits",
      mayRestartOneOfTwo: false,
      ifParentTimesOut: "cancel",
      label: "In a drill",
      phrases: ["is being drilled", "passed its drill", "did not pass its drill"],
      preview: previewDrill,
    },
  },
  async ({ event, step: initialStep, ports }) => {
    const { machine } = event.data;
    const hardware = await initialStep.read("what it is", (signal) => hardwareOf(machine, ports, signal));
    await requireSignOfLife(machine, initialStep, ports);
    await requireWayToSwitchOff(machine, false, initialStep, ports);
    const agreed = await agreeToDrill(event, hardware, initialStep, ports);
    const sleep = await noteSleep(machine, initialStep, ports);
    const step = await wakeFirst(event, sleep, initialStep, ports);

    const agents = await noteLastAgents(machine, step, ports);
    const podsLeft = await drainForDrill(machine, Boolean(sleep), step, ports);
    const { measured, shown } = await gracefulCycle(machine, agreed, step, ports);
    const graceful = { run: step.self.run, hardware, ...measured };
    const { expected, forced, untested } = await testForcedPowerOff(machine, agreed, { agents, graceful, podsLeft, shown }, step, ports);

    const failure = [shown, forced].find((result) => result instanceof TerminalError);
    if (!failure) await calibrate(machine, event.data.manualReboot === true, step, ports);
    // After a failure the machine may not have restarted, so its pods may be the old ones.
    await uncordonWhenBack(machine, failure ? inAnyBoot(Object.keys(expected)) : expected, step, ports);
    const passed = await startGuests(machine, "Passed", step, ports);
    if (failure) throw failure;

    const speed = await measureBmcSpeed(machine, step, ports);
    await recordPass(machine, { ...graceful, ...shown, ...speed }, forced === "proven", step, ports);
    await step.emit("tell that it passed", drillPassed, { machine, ...measured });
    step.endsAs(undefined, describePass(passed, speed.requestMs, untested));
  },
);

function describePass(passed: string, requestMs: number | undefined, untested: string | null): string {
  const sentences = [passed];
  if (untested) sentences.push(`The forced power-off was not tested, because ${untested}`);
  if (requestMs !== undefined) sentences.push(`The BMC takes ${perRequest(requestMs)}`);
  return sentences.join(". ");
}

/** Cordons and drains the machine, and waits until its volumes are detached. Returns the pods that the drain could not evict. */
async function drainForDrill(machine: string, wasAsleep: boolean, step: Step, ports: Ports): Promise<readonly string[]> {
  // A dry run (`--plan`) does not wake a sleeping machine, so `takeOutOfService` would find the machine off and without a Node.
  const drained = wasAsleep && step.self.isPlan ? undefined : await takeOutOfService(machine, step, ports, false);
  if (!drained) await cordonAndDrain(machine, step, ports);
  else if (drained.power !== "on") {
    throw new TerminalError(`${machine} is not reported as on, so nothing can be measured`, {
      hint: `If it is off: lightsout power on ${machine}. If it is running, its BMC is wrong: lightsout restart-bmc ${machine}. Then repeat the drill`,
    });
  }
  await detachedOrAgreed(machine, step, ports);
  return drained?.left ?? [];
}

/** Shuts the machine down, tests its outlets while it is off, and powers it on. Measures how long the shutdown and the boot take. */
async function gracefulCycle(
  machine: string,
  { outlets }: Agreed,
  step: Step,
  ports: Ports,
): Promise<{ readonly measured: Record<"offMs" | "bootMs" | "gpus", number>; readonly shown: Shown }> {
  const before = await noteBefore(machine, step, ports);
  const hosts = await noteOnlineHosts(machine, step, ports);
  const asked = await step.read("note when it is asked to go off", () => ports.history.now());
  const cut = await switchOffForDrill(machine, step, ports);
  const off = await step.read("note when it was off", () => ports.history.now());
  await clearNextStart(machine, step, ports);
  await stayOff(machine, step, ports);
  const whileOff = await probeWhileOff(machine, step, ports);
  const wrongHost = hosts && !(cut instanceof TerminalError) ? await contradictedLink(machine, hosts, step, ports) : undefined;
  const shown = outlets ? await proveOutlets(machine, outlets, cut, step, ports) : ((await contradictedOff(machine, step, ports)) ?? {});
  await switchOn(machine, step, ports);
  if (ports.cluster.absent) await proveAlive(machine, whileOff, step, ports);
  else await proveReturned(machine, step, ports, before.bootId, before.system);
  const back = await step.read("note when it was back", () => ports.history.now());
  const measured = { offMs: off - asked, bootMs: back - off, gpus: ports.inventory.machine(machine).gpus };
  return { measured, shown: wrongHost ?? shown };
}

/** What the drain and the graceful power cycle have found. */
interface FirstCycle {
  readonly agents: Agents;
  readonly graceful: Omit<Drill, "at">;
  readonly podsLeft: readonly string[];
  readonly shown: Shown;
}

/**
 * Power-cycles the machine again, this time by force, if that was approved. The test is skipped if pods must be protected, or if the
 * first cycle has already failed the drill. `untested` says why a requested test has no result.
 */
async function testForcedPowerOff(
  machine: string,
  { forceOff, outlets, whyNot }: Agreed,
  { agents, graceful, podsLeft, shown }: FirstCycle,
  step: Step,
  ports: Ports,
): Promise<{ readonly expected: Agents; readonly forced: Forced | undefined; readonly untested: string | null }> {
  const spared = forceOff === "if-safe" ? await whyPodsStay(machine, podsLeft, step, ports) : null;
  const isForced = forceOff && spared === null && !(shown instanceof TerminalError);
  const expected = isForced ? await untilImagesAreWritten(machine, agents, step, ports) : agents;
  const forced = isForced ? await forcedCycle(machine, outlets, graceful, step, ports) : undefined;
  return { expected, forced, untested: forced === "found-off" ? "somebody else powered it off first" : (whyNot ?? spared) };
}

/** Stores the result together with what the drill has covered, because later runs rely only on what was tested. */
async function recordPass(machine: string, result: Omit<Drill, "at">, wasForcedOff: boolean, step: Step, ports: Ports): Promise<void> {
  const passed = {
    ...result,
    ...(wasForcedOff && { forceOff: "passed" as const }),
    ...(ports.cluster.absent && { withoutCluster: true as const }),
  };
  await step.run("keep what was measured", () => ports.drills.pass(machine, passed));
}
