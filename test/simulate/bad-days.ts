import { freezeReleased, freezeRequested, powerCycle, powerOffRequested, upgradeRequested } from "#events";
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { Kind } from "./happenings.ts";
import type { requestInvariants } from "./invariants.ts";
import type { Observed } from "./observed.ts";
import { answer } from "./people.ts";
import type { Scene } from "./scene.ts";

const minutes = 60;

/** A happening for a worker that serves and stays on. */
const ofWorker = (what: string, happen: (scene: Scene, box: FakeMachine, nth: number) => void): Kind => ({
  weight: 1,
  happen(scene, { machine, nth }) {
    const box = scene.world.machine(machine);
    if (box.facts.role === "worker" && box.facts.pool !== "gpu" && box.isReady()) happen(scene, box, nth);
  },
  tell: ({ machine }) => `if ${machine} serves: ${what}`,
});

/** The hard orders that have waited for a weaker run, by their run. */
const heldUp = new WeakMap<Observed, Map<string, string>>();

/** Gives a hard order in two minutes, and notes if it still waits for a run at `step` a minute later although no process has failed. */
function cutSoon(scene: Scene, machine: string, type: string, step: string): void {
  const { later, observed, processes, send } = scene;
  const states = () => processes.map(({ state, worker }) => `${worker.runtime.worker()} ${state}`).join();
  const seen = new Set([states()]);
  const judge = async () => {
    const runs = await scene.unfinished();
    const weaker = runs.find((run) => run.key === machine && run.step === step);
    const order = weaker && runs.find(({ behind, run }) => behind === weaker.run && observed.runs.get(run)?.hard);
    if (!order || seen.size > 1 || processes.some(({ state }) => state === "frozen")) return;
    heldUp.set(observed, new Map(heldUp.get(observed)).set(order.run, `${order.function} --hard has waited for "${step}" of ${machine}`));
  };
  for (let seconds = 5; seconds < 3 * minutes; seconds += 5) later(seconds, () => void seen.add(states()));
  later(2 * minutes, () => send(type, { machine, hard: true }));
  later(3 * minutes, judge);
}

/** The only outlet of a machine that has no BMC. */
const plugOf = ({ facts, outlets }: FakeMachine) => (facts.bmc ? undefined : outlets[0]);

/** Faults and orders that meet at the worst moment. */
export const onBadDays = {
  "is reset while its hard cycle waits": ofWorker(
    "it hangs without the API, a freeze holds its hard cycle back, and somebody resets it",
    ({ later, observed, send, world }, box) => {
      observed.failed(box.name);
      box.hang();
      world.api.reachable = false;
      send(freezeRequested.type, { reason: "somebody goes to the rack" });
      later(10, () => send(powerCycle.type, { machine: box.name, hard: true }));
      later(40, () => {
        box.press("off");
        box.press("on", 1000);
      });
      later(4 * minutes, () => send(freezeReleased.type, {}));
      later(6 * minutes, () => void Object.assign(world.api, { reachable: true }));
    },
  ),
  "a hard order behind a drain": ofWorker("a budget holds the drain of its power cycle up, and a hard order follows", (scene, box, nth) => {
    const pod = { name: "quorum-0", owner: "StatefulSet/quorum", blockedBy: "quorum" };
    box.pods.push(pod);
    scene.send(powerCycle.type, { machine: box.name });
    cutSoon(scene, box.name, (nth % 2 ? powerCycle : powerOffRequested).type, "drain");
    scene.later(15 * minutes, () => void Object.assign(box, { pods: box.pods.filter((one) => one !== pod) }));
  }),
  "a hard cycle behind an upgrade": ofWorker("the reboot of its upgrade hangs, and a hard cycle follows", (scene, box) => {
    const { goDown } = box;
    if (!box.facts.bmc || box.system.running?.version !== "v1.13.9") return;
    // Only this reboot hangs, and no later one.
    box.goDown = () => {
      box.goDown = goDown;
      scene.observed.failed(box.name);
      box.hang();
    };
    scene.send(upgradeRequested.type, { machine: box.name, version: "v1.14.0" });
    cutSoon(scene, box.name, powerCycle.type, "it runs in a new boot");
    scene.later(2 * minutes, () => void Object.assign(box, { goDown }));
  }),
  "is cut off with its cord elsewhere": ofWorker(
    "if it has only a plug, that has no meter and no longer feeds it, and it is cut off from the network",
    ({ later, observed }, box) => {
      const plug = plugOf(box);
      if (plug?.feeds !== box.name) return;
      Object.assign(plug, { feeds: undefined, hasMeter: false });
      observed.failed(box.name);
      box.isolate();
      later(15 * minutes, () => {
        observed.failed(box.name);
        Object.assign(plug, { feeds: box.name, hasMeter: true }).press(plug.isOn() ? "on" : "off");
        box.isolate(false);
      });
    },
  ),
  "is uncordoned before the yes to its cut": ofWorker(
    "if it has only a plug, its Talos is silent during a power cycle, and somebody uncordons it before they agree to the cut",
    (scene, box) => {
      if (!plugOf(box)) return;
      box.system.faults.silent = true;
      scene.send(powerCycle.type, { machine: box.name });
      scene.later(3 * minutes, async () => {
        const run = (await scene.unfinished()).find(({ key, step }) => key === box.name && step === "cut it without a shutdown");
        if (!run || scene.observed.cordoned.has(box.name)) return;
        Object.assign(box.node, { unschedulable: false, cordonedBy: undefined });
        await answer(scene, run, true);
      });
      scene.later(5 * minutes, () => void Object.assign(box.system.faults, { silent: false }));
    },
  ),
} satisfies Record<string, Kind>;

export const badDayInvariants: typeof requestInvariants = {
  "a hard order takes over within seconds": ({ run }, { observed }) => heldUp.get(observed)?.get(run),

  "only a hard order cuts the mains of a machine that takes pods"({ machine, run, served, verb }, { observed, world }) {
    const { hard, yes = [] } = observed.runs.get(run) ?? {};
    const isAgreed = !hard && yes.some((question) => question.includes("Turn its outlets off anyway?"));
    const takesPods = served && !world.machine(machine).node.unschedulable;
    return verb === "mains-off" && isAgreed && takesPods ? `${machine} loses its mains after someone uncordoned it` : undefined;
  },
};
