import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { until } from "./programs.ts";
import { begin, deploy, type Rack, type Scene, serves, workerOf } from "./scene.ts";

/** A scene on the worker that runs `pod`, the only pod of the StatefulSet `app`. */
export interface Setting {
  readonly rack: Rack;
  readonly scene: Scene;
  readonly app: string;
  readonly pod: string;
}

const scaling = (idle: string): object => ({ pools: { gpu: { gpus: 1, scale: { min: 1, idle } } } });
/** The command that makes a kernel panic. With 0 it does not restart. */
export const panic = (restartSeconds: number): string =>
  `sync; echo ${restartSeconds} >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger`;

/** The stories, in the order in which they are played. Each asserts what the BMC has done, and none asserts a time. */
export const stories: Readonly<Record<string, (setting: Setting) => Promise<void>>> = {
  /** The command that has set Lightsout up runs again while it serves. */
  async "init-again"({ rack, scene }) {
    assert.equal(await rack.lightsout.initAgain(), false, "the file was changed");
    assert.deepEqual(scene.acts(), []);
  },

  /** The kernel panics, and the power stays on. */
  async panic(setting) {
    await setting.scene.worker.type(panic(0));
    await recovery(setting);
    await showsPanic(setting);
  },

  /** An ordered power-off waits for a pod whose volume needs a minute longer to unmount than its container needs to end. */
  async "slow-unmount"(setting) {
    const { pod, rack, scene } = setting;
    const uid = (await rack.cluster.pod(pod))?.metadata.uid;
    await scene.worker.type(`(cd /var/lib/kubelet/pods/${uid}/volumes/*projected/* && exec sleep 9999) & busy=$!`);
    await rack.lightsout.command("power", "off", scene.worker.name, "--reason", "a slow unmount");
    await scene.see("its container has ended", async () => (await rack.cluster.pod(pod))?.status.phase === "Succeeded");
    await pause(60_000);
    assert.equal((await rack.cluster.pod(pod))?.metadata.uid, uid, "the busy volume did not keep the pod");
    assert.deepEqual(scene.acts(), [], "the worker was shut down while its pod was still there");
    await scene.worker.type("kill $busy");
    await podMoves(setting);
    assert.equal((await scene.see("it is off", () => scene.run("power-off", "finished"))).reason, "ok");
    await rack.lightsout.command("power", "on", scene.worker.name, "--reason", "the story is over");
    await scene.returns("button", "on");
  },

  /** The processor stops, and the power stays on. */
  async frozen(setting) {
    setting.scene.worker.monitor("stop");
    await recovery(setting);
  },

  /** An ordered power cycle waits for a PodDisruptionBudget, then drains, and shuts down with the power button. */
  async budget(setting) {
    const { app, pod, rack, scene } = setting;
    await rack.cluster.kubectl("create", "pdb", app, `--selector=app=${app}`, "--min-available=1");
    await rack.lightsout.command("power", "cycle", scene.worker.name, "--reason", "a drain with a budget");
    await scene.see("it is cordoned", async () => (await rack.cluster.node(scene.worker.name))?.spec.unschedulable);
    await pause(30_000);
    assert.deepEqual(scene.acts(), []);
    assert.equal(await workerOf(rack, pod), scene.worker, "the budget was not kept");
    await scene.see("the budget is deleted", () => rack.cluster.kubectl("delete", "pdb", app));
    await podMoves(setting);
    await scene.returns("button", "on");
  },

  /** The link of a living worker goes down, and Lightsout is killed just after it has cut the power. */
  async "link-down"(setting) {
    setting.scene.worker.monitor("set_link net off");
    await recovery(setting, setting.rack.lightsout.crash);
  },

  /** The container runtime hangs. Lightsout tells a person why, and does not touch the power. */
  async "containerd-hung"({ pod, rack, scene }) {
    const { worker } = scene;
    const told = async () =>
      (await rack.lightsout.attention()).find(({ machines, what }) => machines.includes(worker.name) && /container runtime/.test(what));
    await worker.type("kill -STOP $(pidof containerd)");
    const entry = await scene.see("a person is told", told);
    assert.notEqual(entry.severity, "news");
    assert.match(await rack.lightsout.command("why", worker.name), /container runtime/);
    await worker.type("kill -CONT $(pidof containerd)");
    await scene.see("it serves", () => serves(rack.cluster, worker));
    await scene.see("the entry has ended", async () => !(await told()));
    await scene.see("its pod runs", () => workerOf(rack, pod));
    assert.deepEqual(scene.acts(), []);
  },

  /** The kernel panics and restarts by itself. With the patience that it has learned, Lightsout does not touch the power. */
  async restart({ pod, rack, scene }) {
    rack.lightsout.configure({ patience: undefined });
    await scene.worker.type(panic(10));
    await scene.returns();
    await scene.see("its pod runs", () => workerOf(rack, pod));
  },

  /** The idle worker sleeps, and its Node is deleted. A pending pod wakes it, and its kubelet takes the restored Node over. */
  async "sleep-and-wake"({ rack, scene: { figures, worker } }) {
    const idle = rack.workers.find((other) => other !== worker);
    assert(idle);
    const scene = await begin(rack, idle);
    rack.lightsout.configure(scaling("10m"));
    await scene.see("its Node is deleted", async () => !(await rack.cluster.node(idle.name)), 25);
    assert.deepEqual(scene.acts(), ["button"]);
    await scene.see("two pods want a GPU each", () => deploy(rack, "train", { replicas: 2, gpus: 1 }).then(() => true));
    await scene.see("it is switched on", () => scene.acts().includes("on"));
    await scene.returns("button", "on");
    await scene.see("both pods run", async () => (await workerOf(rack, "train-0")) && workerOf(rack, "train-1"));
    Object.assign(figures, scene.figures);
  },

  /** Soon after a sleep and a wake, a person types poweroff. Lightsout asks before it switches the worker on. */
  async "poweroff-after-wake"({ rack, scene }) {
    const { lightsout } = rack;
    const { worker } = scene;
    lightsout.configure(scaling("24h"));
    await until("the pool scales", async () => !(await lightsout.command("capacity")).includes("No pool has scaling enabled"), 2);
    await lightsout.command("sleep", worker.name, "--drain", "--wait");
    await scene.see("it sleeps", async () => !(await rack.cluster.node(worker.name)));
    await lightsout.command("wake", worker.name, "--wait");
    await scene.see("it is awake", () => serves(rack.cluster, worker));

    await worker.type("poweroff");
    const isOnAgain = (): boolean => scene.acts().length > 2;
    await scene.see("Lightsout asks", async () => isOnAgain() || scene.run("node-lost", "asking"));
    assert.deepEqual(scene.acts(), ["button", "on"], "the worker was switched on without a question");
    const question = await scene.run("node-lost", "asking");
    assert.match(question?.reason ?? "", /somebody may be working on it/);
    await lightsout.command("approve", question?.run ?? "", "--yes");
    await scene.returns("button", "on", "on");
  },
};

/** The kernel's own line has come over Serial over LAN. */
export async function showsPanic({ rack, scene }: Pick<Setting, "rack" | "scene">): Promise<void> {
  const why = (): Promise<string> => rack.lightsout.command("why", scene.worker.name);
  await scene.see("why shows the panic", async () => (await why()).includes("Kernel panic - not syncing: sysrq triggered crash"), 2);
}

async function podMoves({ pod, rack, scene }: Setting): Promise<void> {
  await scene.see("its pod runs elsewhere", async () => ((await workerOf(rack, pod)) ?? scene.worker) !== scene.worker);
}

/** Follows a recovery to its end: one cut, one start, and the StatefulSet's pod moves. */
async function recovery(setting: Setting, afterTheCut?: () => Promise<void>): Promise<void> {
  const { scene } = setting;
  await scene.see("its power is cut", () => scene.acts().includes("cut"));
  await afterTheCut?.();
  await podMoves(setting);
  await scene.returns("cut", "on");
  assert.equal((await scene.run("node-lost", "finished"))?.reason, "ok");
}
