// Each planned job with each power method, on three schedulable control planes and a worker, with storage and a database.
import { noPowerMethod } from "#config/wire/powers.ts";
import type { FakeMachine } from "#functions/testing/mod.ts";
import { bootWithNewDisk } from "#test/functions/install/new-disk.ts";
import { type Stack, stateless, withVolume } from "./apps.ts";
import { allServe, type Job, newVersion, playJob } from "./jobs.ts";
import { createOwner, type Owner, type Question } from "./owner.ts";
import { login, minutes, type OrdinaryRig, type Setup, type Story, withRig } from "./rig.ts";
import { brokenAmong, defineTable, type Outcome, type Table } from "./table.ts";

interface PlannedJob extends Omit<Job, "run"> {
  run(owner: Owner, rig: OrdinaryRig): Promise<string>;
}

const machines = ["cp-01", "cp-02", "cp-03", "w-01"];
const plug = (index: number) => ({ bmc: undefined, mains: [{ kind: "shelly", address: `192.0.2.${200 + index}` }] });

const columns: Record<string, Setup> = {
  Redfish: {},
  AMT: { machineKeys: (_, index) => ({ bmc: { kind: "amt", address: `192.0.2.${200 + index}`, ...login } }) },
  plug: { machineKeys: (_, index) => plug(index) },
  WoL: { machineKeys: () => ({ bmc: { kind: "wol", address: "192.0.2.255" } }) },
  none: { machineKeys: () => ({ bmc: undefined }) },
  "Proxmox VM": { proxmox: { hosts: { pve1: ["cp-01", "w-01"], pve2: ["cp-02"], pve3: ["cp-03"] }, onboot: true } },
};

const hasPowerMethod = ({ facts }: FakeMachine): boolean => Boolean(facts.bmc || facts.mains);
const hasRestarted = (rig: OrdinaryRig, box = rig.box): boolean => box.uptimeMs() < rig.elapsed();
const isReinstalled = ({ box, world }: OrdinaryRig): boolean =>
  (box.did.install === 1 || box.did.reset === 1) && world.etcd.members.filter(({ lost }) => !lost).length === 3;

async function powerCycle({ order, refusals }: Owner): Promise<string> {
  const end = await order("power-cycle", "power cycle cp-01");
  const advised = refusals.join().match(/lightsout (emit \S+ machine=cp-01)/)?.[1];
  return advised ? order("machine-reboot", advised) : end;
}

/** Follows the maintenance guide, fits an empty disk and starts Talos from a USB stick. */
async function replaceBootDisk({ order }: Owner, { box, clock, type, world }: OrdinaryRig): Promise<string> {
  const end = hasPowerMethod(box) ? await order("power-off", "power off cp-01") : "ok";
  if (end !== "ok") return end;
  await type('lightsout hold cp-01 --for 1d --reason "new disk"');
  if (!hasPowerMethod(box)) {
    box.node.unschedulable = true;
    box.pods = box.pods.filter(({ daemonSet }) => daemonSet);
    box.shutDown();
  }
  await clock.sleep(5 * minutes);
  bootWithNewDisk(world, box.name);
  for (const outlet of box.outlets) outlet.press("on");
  await clock.sleep(2 * minutes);
  await type("lightsout release cp-01");
  const rebuilt = await order("rebuild", "rebuild cp-01");
  // Lightsout keeps a cordon that an operator has set.
  if (!hasPowerMethod(box)) box.node.unschedulable = false;
  return rebuilt;
}

const rows: Record<string, PlannedJob> = {
  rollout: {
    before: ({ world }) => machines.map((name) => world.configs.declare(name, { version: newVersion })),
    run: ({ order }) => order("rollout", "upgrade --all"),
    isDone: ({ world }) => world.machines().every(({ system }) => system.running?.version === newVersion),
  },
  "configuration with a reboot": {
    before: ({ world }) => machines.map((name) => world.configs.patches.set(name, ["files: motd"])),
    run: ({ order }) => order("config-rollout", "config apply --all"),
    isDone: (rig) => rig.world.machines().every((box) => hasRestarted(rig, box) && box.system.configuration.includes("motd")),
  },
  reboot: { run: ({ order }) => order("machine-reboot", "emit machine-reboot-requested machine=cp-01"), isDone: hasRestarted },
  "power cycle": { run: powerCycle, isDone: hasRestarted },
  drill: { run: ({ order }) => order("drill", "drill cp-01"), isDone: hasRestarted },
  rebuild: { run: ({ order }) => order("rebuild", "rebuild cp-01"), isDone: isReinstalled },
  "new boot disk": { run: replaceBootDisk, isDone: isReinstalled },
  "sleep and wake": {
    targetKeys: { pool: "gpu", gpus: 2 },
    siteKeys: { pools: { control: {}, gpu: { scale: { min: 0 } } } },
    target: "w-01",
    async run({ order }) {
      const end = await order("sleep", "sleep w-01");
      return end === "ok" ? order("wake", "wake w-01") : end;
    },
    isDone: hasRestarted,
  },
};

/** The fake refuses a machine without a power method too, but gives no advice. */
function useRealRefusal({ world }: OrdinaryRig): void {
  const { of } = world.ports.power;
  world.ports.power.of = (name, ...rest) => {
    if (!hasPowerMethod(world.machine(name))) throw noPowerMethod(name);
    return of(name, ...rest);
  };
}

function playOnce(storage: Stack["storage"], job: PlannedJob, setup: Setup): Promise<Outcome & Pick<Owner, "refusals">> {
  const questions: Question[] = [];
  const onFact: Setup["onFact"] = (fact) => fact.is === "asked" && questions.push(fact);
  const apps: Stack = { storage, postgres: "local" };
  return withRig({ machines, target: "cp-01", bootMs: minutes, skipsDrill: true, apps, onFact, ...job, ...setup }, async (rig) => {
    useRealRefusal(rig);
    rig.apps.add(stateless("web", "cp-01"), withVolume("wiki", "cp-01"));
    const owner = createOwner(rig, questions);
    const { refusals, surprises } = owner;
    const isDone = () => job.isDone(rig) && allServe(rig) && rig.apps.down().length === 0;
    const { broken, details, text } = await playJob(rig, { ...job, run: () => job.run(owner, rig), isDone }, {});
    return {
      text: `${refusals.length > 0 ? "refused, then " : ""}${text} (${questions.length})`,
      broken: [...broken, ...brokenAmong({ "not as planned": surprises.length > 0 })],
      details: [details, ...surprises].join("; "),
      refusals,
    };
  });
}

/** If a refusal advises a power method, the job is repeated on a site where only its machine has a plug. */
async function playCell(storage: Stack["storage"], job: PlannedJob, method: Setup, story?: Story): Promise<Outcome> {
  const first = await playOnce(storage, job, { ...method, story });
  const needsPlug = first.broken.includes("not ok") && first.refusals.some((why) => why.includes("mains in lightsout.yaml"));
  if (!needsPlug) return first;
  const second = await playOnce(storage, job, { ...method, targetKeys: { ...job.targetKeys, ...plug(0) }, story });
  return { ...second, text: `refused, then with a plug ${second.text}` };
}

const tableOf = (name: string, storage: Stack["storage"]): Table =>
  defineTable<PlannedJob, Setup>({
    name,
    caption: "Minutes until a planned job ends ok. The number of approvals is in brackets.",
    rows,
    columns,
    play: (job, method, story) => playCell(storage, job, method, story),
  });

export const jobsWithRook = tableOf("jobs with Rook", "rook");
export const jobsWithLonghorn = tableOf("jobs with Longhorn", "longhorn");
