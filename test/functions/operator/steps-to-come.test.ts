import { expect, test } from "vitest";
import { isBuiltin, loadFunctions } from "#config/wire/functions.ts";
import { type Entry, type FunctionSpec, rebootLabelled, runOfSource } from "#events";
import { stepsToCome } from "#functions/operator/screen/steps-to-come.ts";
import { actWords } from "#functions/shared/previews/words.ts";
import { awaitsForceOff, hungPrefix, isOfWake, mayForceSteps, sawReady, snapshotStep } from "#functions/shared/rules/journals.ts";
import type { Cure, FakeMachineOptions, SicknessKind } from "#functions/testing/mod.ts";
import { digestOf, readChange } from "#functions/upgrade/steps/config-change.ts";
import { loseQuorum, lostControlPlane, lostQuorum } from "../control-plane/outage.ts";
import { approvedChildRuns, bios, equip } from "../firmware/site.ts";
import { database, load } from "../repair/checks/checks.ts";
import { type Rig, seenToGo, startRig } from "../rig.ts";
import { blockPod, move } from "../scaling/blocked-site.ts";
import { minutes, scaleOf } from "../scaling/site.ts";
import { fallSick } from "../sick.ts";

const machine = "box";
const label = "nke.nvidia.com/reboot";
const functions = await loadFunctions(undefined);

interface Story {
  readonly data?: object;
  readonly box?: Partial<FakeMachineOptions>;
  readonly others?: readonly FakeMachineOptions[];
  /** It needs the watchers. */
  readonly watch?: boolean;
  readonly prepare?: (rig: Rig) => unknown;
}

const boxOf = ({ world }: Rig) => world.machine(machine);
const after = (id: string, data?: object) => (rig: Rig) => runOf(rig, id, data);
async function lose(rig: Rig) {
  boxOf(rig).hang();
  await rig.clock.sleep(minutes);
  await seenToGo(rig, machine);
}
const withGpus = { gpus: 2, gpuFaults: { upTo: "cold-cycle", wait: "20m", soak: "2m", lemon: "3/30d" } } as const;
async function failGpu(rig: Rig) {
  await rig.ports.gpus.inspect(machine);
  boxOf(rig).gpus.fail();
  await rig.ports.gpus.inspect(machine);
}
const sick = (kind: SicknessKind, curedBy?: Cure) => (rig: Rig) =>
  fallSick({ ...rig, store: rig.runtime.store }, machine, kind, curedBy && { curedBy });
async function* snapshot() {
  yield Buffer.from("etcd of revision 7\nwhole");
}
const withoutEtcd = async ({ world }: Rig) => {
  world.etcd.members = [];
  await world.snapshots.store("old.db", snapshot());
};
const controlPlane = { role: "control-plane" } as const;
const [talos, kubernetes] = ["v1.13.10", "v1.36.9"];
const noMachine = { machine: undefined };
const patched = (line: string) => (rig: Rig) => rig.world.configs.patches.set(machine, [line]);
function configured(line: string, reboot: boolean, hang?: SicknessKind): Story {
  const data = { reboot, digest: "" };
  const prepare = async (rig: Rig) => {
    patched(line)(rig);
    if (hang) boxOf(rig).sickness.begin(hang);
    data.digest = digestOf(await readChange(machine, rig.ports, new AbortController().signal));
  };
  return { data, prepare };
}
const battery = { reason: "on battery" };
const checks = [database, load];
const asleep = { watch: true, prepare: after("sleep") };

/** One or more runs of each built-in function. `data` is added to `{ machine }`. */
const stories: Record<string, readonly Story[]> = {
  "node-lost": [{ prepare: lose }, { prepare: lose, box: { withoutBmc: true, outlets: 1 } }],
  recover: [{ prepare: lose }],
  "firmware-rollout": [{ data: noMachine, box: { firmware: [{ bios }] }, prepare: ({ world }) => equip(world) }],
  "firmware-update": [
    { box: { firmware: [{ bios }] }, prepare: ({ ports, world }) => Object.assign(ports.childRuns, approvedChildRuns(equip(world))) },
  ],
  "late-return": [{ data: { recovery: "earlier", bootBefore: "earlier", systemBefore: null } }],
  untaint: [{ data: { bootBefore: "earlier" } }],
  "control-plane-lost": [{ box: controlPlane, prepare: loseQuorum(machine), data: lostControlPlane(machine) }],
  "quorum-lost": [{ box: controlPlane, prepare: loseQuorum(machine), data: { ...noMachine, ...lostQuorum(machine) } }],
  "hypervisor-lost": [{ box: { hypervisor: { node: machine }, alive: "tcp://192.0.2.1:8006" }, prepare: (rig) => boxOf(rig).hang() }],
  "recover-each": [{ prepare: lose, data: { ...noMachine, machines: [machine] } }],
  repair: [
    { box: { repair: "restart" }, prepare: sick("dead-kubelet"), data: { reason: "sick" } },
    { box: { repair: "reboot", checks }, prepare: sick("hung-runtime"), data: { reason: "sick" } },
  ],
  "repair-now": [{ prepare: sick("dead-kubelet", "power-cycle") }, { box: { gpus: 2 }, prepare: sick("missing-gpus") }],
  "gpu-repair": [{ box: withGpus, prepare: failGpu, data: { reason: "a fault" } }],
  "gpu-repair-now": [{ box: withGpus, prepare: failGpu }],
  "gpu-release": [{ box: withGpus, prepare: failGpu }],
  "gpu-fault": [{ box: withGpus }],
  "baseline-accept": [{}],
  "evict-early": [{ data: { lease: "earlier" } }],
  "end-eviction": [{}],
  "gpu-evict": [{ data: { uids: [] } }],
  "gpu-dismiss": [{ box: withGpus, prepare: failGpu }],
  "reboot-request": [{ watch: true, box: withGpus, prepare: (rig) => Object.assign(boxOf(rig).node.labels, { [label]: "requested" }) }],
  "power-on": [{ prepare: after("power-off") }, asleep],
  "power-off": [{}, { data: { hard: true } }, { data: { fence: true } }],
  "power-cycle": [{}, { data: { hard: true } }, { box: { withoutBmc: true, outlets: 1 } }],
  "machine-reboot": [{}],
  drill: [{ data: { now: true } }, { data: { now: true }, ...asleep }],
  "drill-each": [{ data: { ...noMachine, machines: [machine], now: true } }],
  "restart-bmc": [{}],
  revive: [{ box: { outlets: 1 }, prepare: (rig) => Object.assign(boxOf(rig).bmc, { silent: true }) }],
  "cold-start": [{ data: noMachine, box: { off: true }, others: [{ name: "cp", ...controlPlane, off: true }] }],
  "battery-off": [{ data: battery }],
  "battery-back": [{ prepare: after("battery-off", battery) }],
  "scale-up": [{ watch: true }],
  "make-room": [
    {
      box: { gpus: 1 },
      others: [
        { name: "cp", ...controlPlane },
        { name: "other", gpus: 1 },
      ],
      prepare: ({ world }) => blockPod(world, machine),
      data: move,
    },
  ],
  wake: [asleep],
  sleep: [{ watch: true }, { watch: true, data: { drain: true } }],
  rebuild: [
    { box: { checks } },
    { prepare: ({ world }) => world.netboot.ways.set(machine, { by: "media", uri: "http://10.0.10.2/metal.iso" }) },
  ],
  remove: [{}, { data: { wipe: true } }, { box: { withoutBmc: true, outlets: 1 } }],
  install: [{ box: { blank: true } }],
  bootstrap: [{ data: noMachine, box: { blank: true }, others: [{ name: "cp", ...controlPlane, blank: true }] }],
  "etcd-bootstrap": [{ box: controlPlane, others: [], prepare: withoutEtcd }],
  "etcd-snapshot": [{ data: noMachine }],
  "etcd-restore": [{ box: controlPlane, others: [], prepare: withoutEtcd, data: { snapshot: "old.db" } }],
  check: [{ box: { checks } }, { box: { checks }, data: { only: "database" } }],
  upgrade: [
    { data: { version: talos }, box: { checks } },
    { data: { version: talos }, prepare: (rig) => boxOf(rig).sickness.begin("hangs-at-shutdown") },
    { data: { version: talos } },
    { data: { version: talos }, ...asleep },
    { data: { version: talos, confirm: machine }, box: controlPlane, others: [] },
  ],
  rollout: [{ data: { ...noMachine, version: talos, pool: "workers" } }],
  "config-rollout": [{ prepare: patched("sysctl: 1"), data: { ...noMachine, pool: "workers" } }],
  "config-apply": [
    configured("sysctl: 1", false),
    configured("sysctl: 1", true),
    configured("files: motd", true),
    configured("files: motd", true, "hangs-at-shutdown"),
  ],
  "kubernetes-upgrade": [{ data: { ...noMachine, version: kubernetes } }],
  "component-upgrade": [{ box: controlPlane, data: { component: "kube-apiserver", version: kubernetes } }],
  "drift-check": [{}],
  "drift-repair": [
    {
      prepare: ({ world }) => world.configs.declare(machine, { labels: { gpu: "a100" } }),
      data: { drift: [{ of: "labels", declared: "gpu=a100", running: "gpu=" }] },
    },
  ],
  "csr-approver": [{ prepare: ({ world }) => world.askServing(machine), data: { request: "csr-1", uid: "uid-csr-1" } }],
};

const runsIn = async ({ worker }: Rig) => (await Array.fromAsync(worker.runs.newest())).toReversed();

/** Starts a function, says yes to every question, and returns the run when it has ended well. */
async function runOf(rig: Rig, id: string, given?: object): Promise<string> {
  const { on } = functions.find((spec) => spec.id === id) as FunctionSpec;
  const data = JSON.parse(JSON.stringify({ machine, ...given }));
  if (on.origin === "operator") await rig.say(on.type, data, { id });
  else if (on !== rebootLabelled) await rig.runtime.bus.publish(on, on.schema.parse(data), { id, source: "test" });
  const find = async () => (await runsIn(rig)).find((run) => run.function === id);
  await rig.until("the run ends", async () => {
    for (const open of await rig.worker.runs.open()) if (open.status === "asking") await rig.answer(open.run, true, "bob");
    return (await find())?.status === "finished";
  });
  const { reason, run = "" } = (await find()) ?? {};
  expect(reason).toMatch(/^ok/);
  return run;
}

/** The words that announce a step which is no act, by the step's name. */
const ofStep: readonly (readonly [RegExp, RegExp])[] = [
  [/^drain$/, /^Drain/],
  [/^evict the pods in the way$/, /^Evict the pods/],
  [/^it has loaded what wipes it$/, /^Wipe the system disk/],
  [/: start its Job$/, /^Run the Job/],
  [/^uncordon$/, /^Uncordon/],
  [/^delete its Node$/, /^Delete the Node/],
  [/^remove the label$/, /^Remove NVSentinel/],
  [/^allow GPU pods$/, /^Allow GPU pods|^Watch the \d GPUs/],
  [/^install a network/, /^Install the CNI/],
];
const ofChild: Record<string, RegExp> = {
  upgrade: /^Upgrade each/,
  "drift-check": /^Check for drift/,
  "config-apply": /^Give each machine/,
  "firmware-update": /^Drain each machine, change/,
  "component-upgrade": /^Change the version/,
  recover: /^Recover each/,
  "control-plane-lost": /^Power-cycle each control plane/,
  "power-on": /^Power on each machine/,
  install: /^Install Talos on/,
  "etcd-bootstrap": /^Start etcd/,
};
const ofLevel: Record<string, RegExp> = {
  restart: /^Restart|^Reboot$/,
  "power-cycle": /^Power-cycle|^Power off, release/,
  reboot: /^Reboot through/,
  "cold-cycle": /^Shut down, force/,
};

/** The words that must have announced what this entry records; none if it changes nothing. */
function wordsFor(entry: Entry): RegExp[] {
  if (isOfWake(entry)) return [/^Wake it/];
  if (sawReady(entry)) return [/^Wait until (Ready|healthy)|^Watch the \d GPUs/];
  if (entry.is === "done") return ofStep.flatMap(([step, words]) => (step.test(entry.step) ? words : []));
  if (entry.is !== "intent") return [];
  if (entry.step.startsWith(hungPrefix)) return [/^Power-cycle it|^Force off|^Power on/];
  if (entry.step === "keep new GPU pods off") return [/^Block new GPU pods/];
  return [ofLevel[entry.step.split(":")[0] ?? ""] ?? new RegExp(`^${actWords[entry.verb]}`)];
}

test("every built-in function has a story", () => {
  expect(Object.keys(stories).toSorted()).toEqual(functions.map(({ id }) => id).toSorted());
});

const rows = Object.entries(stories).flatMap(([id, all]) => all.map((story, index) => [id, index + 1, story] as const));

test.each(rows)("%s (%i) does what “If you approve” lists, in that order, and nothing else", async (id, _, story) => {
  const { box, data, others = [{ name: "cp", ...controlPlane, pool: "control" }, { name: "other" }], prepare, watch = false } = story;
  const machines = [{ name: machine, ...box }, ...others];
  const rig = await startRig({
    machines,
    functions,
    watch,
    etcd: true,
    patience: "60s",
    policy: { rebootLabel: label, scale: scaleOf({ idle: "10h", drain: id === "make-room" }) },
  });
  const { ports, runtime } = rig;
  await rig.clock.sleep(minutes);
  await prepare?.(rig);
  const member = (await ports.capacity.fleet()).members.get(machine);
  const run = await runOf(rig, id, data);
  const journal = await rig.journal(run);
  const listed = (entries: readonly Entry[]) => stepsToCome(id, entries, member, { runtime, ports, isBuiltin });
  const children = (await runsIn(rig)).filter(({ event }) => runOfSource("test", event.source) === run);
  const done = [
    // The list names a drill's wait for the Node once, after its last cycle.
    ...journal
      .filter((entry, index) => !(sawReady(entry) && awaitsForceOff(journal.slice(0, index))))
      .flatMap((entry) => wordsFor(entry).map((words) => ({ at: entry.at, words }))),
    ...children.map((child) => ({ at: Date.parse(child.startedAt), words: ofChild[child.function] ?? new RegExp(child.function) })),
  ].toSorted((a, b) => a.at - b.at);
  // A drill finds out before its question whether it may force the machine off.
  const decided = journal.findIndex((entry) => entry.is === "done" && entry.step === mayForceSteps[0]);
  const announced = listed(journal.slice(0, Math.max(decided, 0) + 1));
  const told = announced.map(({ what }) => what).join("; ");
  let at = 0;
  for (const words of new Map(done.map(({ words }) => [words.source, words])).values()) {
    at = announced.findIndex(({ what }, index) => index >= at && words.test(what));
    expect(at, `${words} in order, in: ${told}`).not.toBe(-1);
  }
  const promised = announced.filter(
    ({ is, what }) => (is === "act" || /^Wait until (Ready|healthy)/.test(what)) && !what.endsWith("if needed"),
  );
  expect(promised.filter(({ what }) => !done.some(({ words }) => words.test(what)))).toEqual([]);

  // A later question lists all that still follows.
  for (const [index, entry] of journal.entries()) {
    if (entry.is !== "asked") continue;
    const left = listed(journal.slice(0, index + 1));
    const hidden = journal
      .slice(index)
      .flatMap(wordsFor)
      .filter((words) => !left.some(({ what }) => words.test(what)));
    expect(hidden, `at “${entry.step}”`).toEqual([]);
  }
});

test("the upgrade of an only control plane announces its snapshot until that is taken", async () => {
  const rig = await startRig({ machines: [{ name: machine, ...controlPlane }], etcd: true, functions });
  const journal = await rig.journal(await runOf(rig, "upgrade", { version: talos, confirm: machine }));
  const member = (await rig.ports.capacity.fleet()).members.get(machine);
  const taken = journal.findIndex((entry) => entry.is === "done" && entry.step === snapshotStep);
  const first = (count: number) => stepsToCome("upgrade", journal.slice(0, count), member, { ...rig, isBuiltin })[0]?.what;
  expect([first(taken), first(taken + 1)]).toEqual(["Take and verify an etcd snapshot", actWords.cordon]);
});
