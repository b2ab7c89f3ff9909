import { milliseconds, TerminalError, wakeRequested } from "#events";
import { defineFunction } from "./define.ts";
import { onlyIf } from "./fragments/agreed.ts";
import { clearNextStart } from "./fragments/boot.ts";
import { powerOn, stayOffSince } from "./fragments/power.ts";
import { uncordon } from "./fragments/service.ts";
import { askIfDisturbed, isStillWanted, proveAwake, sleepOf, untilItsTurn, untilPodsArrive } from "./fragments/waking.ts";

/**
 * Wake a sleeping machine: restore its Node, switch it on, check that it is what it was before, and let pods in. A machine that fails is
 * quarantined. If it lost mains, or somebody switched or opened it, a person is asked first.
 */
export default defineFunction(
  {
    id: "wake",
    on: wakeRequested,
    uses: ["inventory", "power", "cluster", "scheduling", "talos", "netboot", "history", "capacity"],
    acts: ["power-on", "boot-once"],
    aim: "on",
    timeout: "12h",
  },
  async ({ event, step, ports }) => {
    const { machine, planned, for: lasts, reason: why = "on request" } = event.data;
    const { capacity, history } = ports;
    const { run } = step.self;
    const by = event.lsactor ?? "Lightsout";
    const keepAwake = async () =>
      lasts && step.run("keep it awake", () => capacity.keepAwake(machine, milliseconds(lasts), `${by} woke it (${why})`));

    const sleep = await step.read("see that it sleeps", (signal) => sleepOf(machine, ports, signal));
    if (!sleep) {
      await keepAwake();
      await uncordon(machine, step, ports);
      return "it is awake already";
    }
    const untouched = await askIfDisturbed(machine, step, ports);
    await untilItsTurn(step, ports);
    const restore = async (signal: AbortSignal) => {
      if (planned && !(await isStillWanted(machine, run, ports))) return false;
      await ports.scheduling.restoreNode(machine, sleep.node, signal);
      return true;
    };
    if (!(await step.run("restore its Node", restore, { guarded: true, attempts: 8, planned: true })))
      return "it is no longer needed, and sleeps on";

    await clearNextStart(machine, step, ports);
    await stayOffSince(machine, step, ports);
    const { result } = await step.act("power on", { ...onlyIf(untouched, powerOn(machine, ports)), within: "2m" });
    if (result === "left-undone")
      throw new TerminalError(`${machine} could not be switched on`, { hint: "`lightsout doctor` checks its BMC" });
    const on = await step.run("note when it was on", () => history.now());
    await proveAwake(machine, sleep, result === "done", step, ports);

    await keepAwake();
    await step.run("it is awake", () =>
      capacity.wakeUp(machine, { run, why, by, bootMs: result === "done" ? history.now() - on : undefined }),
    );
    await uncordon(machine, step, ports);
    return planned ? await untilPodsArrive(machine, step, ports) : undefined;
  },
);
