import type { DemoOptions } from "#adapters/cli/mod.ts";
import { type Entry, type RunSummary, readJournal } from "#events";
import type { RackMachine } from "#test/lab/rack.ts";
import type { Lab } from "./lab.ts";

/** A story of `lightsout demo` that is one run, which a person requests. */
export type Story = Exclude<DemoOptions["story"], "closet" | "scale" | "people" | "functions" | "gpu" | "lifecycle" | undefined>;

/** The result of a story. Milliseconds are in the lab's time. */
export interface StoryResult {
  readonly ok: boolean;
  readonly story: Story;
  /** `done`, `rolled-back`, or another status of the run. */
  readonly outcome: string;
  readonly reason: string;
  /** The steps of the run, in order. */
  readonly steps: readonly string[];
  /** The state of the machines after the run. */
  readonly evidence: readonly UpgradeEvidence[];
  /** How long at least one machine was powering off, booting or installing. */
  readonly hardwareMs: number;
  /** The rest of the time from the approval to the end. */
  readonly wasteMs: number;
}

interface UpgradeEvidence {
  readonly machine: string;
  readonly version: string;
  readonly bootIdChanged: boolean;
  readonly ready: boolean;
  readonly schedulable: boolean;
  readonly gpus: number;
}

interface Plan {
  readonly asks: { readonly type: string; readonly data: Readonly<Record<string, unknown>> };
  /** The machines whose state is checked after the run. */
  readonly machines: (lab: Lab) => readonly string[];
  readonly says: string;
  /** Whether a machine is in the expected state. */
  readonly as: (seen: UpgradeEvidence, lab: Lab) => boolean;
}

/** The version to which the lab's machines can be upgraded. */
export const newerTalos = "v1.14.0";
const serves = ({ machine, ready, schedulable, gpus }: UpgradeEvidence, { rack }: Lab) =>
  ready && schedulable && gpus === rack.host(machine).gpus;

const plans: Readonly<Record<Story, Plan>> = {
  upgrade: {
    asks: { type: "upgrade-requested", data: { machine: "gpu-02", version: newerTalos } },
    machines: () => ["gpu-02"],
    says: `Upgrading gpu-02 to Talos ${newerTalos}`,
    as: (seen, lab) => serves(seen, lab) && seen.version === newerTalos && seen.bootIdChanged,
  },
  rebuild: {
    asks: { type: "rebuild-requested", data: { machine: "gpu-01" } },
    machines: () => ["gpu-01"],
    says: "Wiping and reinstalling gpu-01",
    as: (seen, lab) => serves(seen, lab) && seen.bootIdChanged,
  },
  bootstrap: {
    asks: { type: "bootstrap-requested", data: {} },
    machines: ({ rack }) => [...rack.hosts.keys()],
    says: "Creating a cluster from powered-off machines with empty disks",
    as: serves,
  },
};

/** The machines of the bootstrap story. All disks are blank, and every machine has a BMC that can power it on. */
export const blank: readonly RackMachine[] = [
  { name: "cp-01", bmc: "dell", model: "PowerEdge R740", role: "control-plane", bootMs: 150_000, state: "blank" },
  { name: "cp-02", bmc: "dell", model: "PowerEdge R740", role: "control-plane", bootMs: 150_000, state: "blank" },
  { name: "cp-03", bmc: "hpe", model: "ProLiant DL380 Gen10", role: "control-plane", bootMs: 170_000, state: "blank" },
  { name: "gpu-01", bmc: "supermicro", model: "SYS-741GE-TNRT", gpus: 4, bootMs: 120_000, state: "blank" },
  { name: "worker-01", bmc: "openbmc", model: "Open Compute Tioga Pass", bootMs: 60_000, state: "blank" },
];

/** Requests the run as a person would, approves what it asks for, and follows it to its end. */
export async function playStory(story: Story, lab: Lab, options: { say(line: string): void; rollback?: boolean }): Promise<StoryResult> {
  const { rack, lightsout } = lab;
  const { as, asks, machines, says } = plans[story];
  const names = machines(lab);
  if (options.rollback) for (const name of names) rack.talos(name).os.faults.badVersions.set(newerTalos, "crashes");
  const before = new Map(names.map((name) => [name, rack.host(name).bootId()]));
  options.say(says);
  const { runs } = await lightsout.worker.accept({ ...asks, ...person });
  const { entries, hardwareMs } = await followAndApprove(runs[0] ?? "", lab);

  const last = entries.at(-1);
  const evidence = await Promise.all(names.map((name) => seenOf(name, before.get(name), lab)));
  const ended = last?.is === "finished" ? { status: last.status, reason: last.reason ?? last.status } : { status: "parked", reason: "" };
  // The upgrade that was rolled back may be a child of the ordered run.
  const outcomes = [
    last?.is === "finished" ? last : undefined,
    ...(await Array.fromAsync(lightsout.worker.runs.newest(), ({ outcome }) => outcome)),
  ];
  const isRolledBack = outcomes.some((outcome) => outcome?.code === "rolled-back");
  const begun = entries.find(({ is }) => is === "decided") ?? entries[0];
  const tookMs = (last?.at ?? 0) - (begun?.at ?? 0);
  return {
    ok: ended.status === "ok" && evidence.every((seen) => as(seen, lab)),
    story,
    outcome: ended.status === "ok" ? "done" : isRolledBack ? "rolled-back" : ended.status,
    reason: ended.reason,
    steps: entries.flatMap((entry) => (entry.is === "done" || entry.is === "outcome" ? [entry.step] : [])),
    evidence,
    hardwareMs: Math.round(hardwareMs),
    wasteMs: Math.max(0, Math.round(tookMs - hardwareMs)),
  };
}

/** The sender of all orders and approvals in a story. */
export const person = { origin: "operator", source: "demo", actor: "the demonstration" } as const;

/** Says yes to the question of a run. */
export const approve = (run: string, { digest, nonce, step }: Extract<Entry, { is: "asked" }>, { lightsout }: Lab) =>
  lightsout.worker.accept({ type: "approval-decided", data: { run, step, nonce, digest, approve: true }, ...person });

/** Follows a run and approves what it asks for. Returns its final journal, and how long at least one machine was busy. */
export async function followAndApprove(id: string, lab: Lab): Promise<{ entries: readonly Entry[]; hardwareMs: number }> {
  const { lightsout, rack } = lab;
  const busy = () => new Map([...rack.hosts].map(([name, host]) => [name, host.busyMs()]));
  const approved = new Set<string>();
  let last = busy();
  let hardwareMs = 0;
  const look = async (entries: readonly Entry[]) => {
    const now = busy();
    hardwareMs += Math.max(...[...now].map(([name, ms]) => ms - (last.get(name) ?? 0)));
    last = now;
    const asked = entries.findLast((entry) => entry.is === "asked");
    if (asked?.is !== "asked" || approved.has(asked.nonce)) return;
    approved.add(asked.nonce);
    await approve(id, asked, lab);
  };
  const entries = await followed(lab, () => lightsout.worker.runs.get(id), { withinMs: 43_200_000, look });
  return { entries, hardwareMs };
}

async function seenOf(machine: string, bootId: string | undefined, { rack, lightsout }: Lab): Promise<UpgradeEvidence> {
  const host = rack.host(machine);
  const node = await lightsout.ports.cluster.node(machine);
  return {
    machine,
    version: rack.talos(machine).os.running().version,
    bootIdChanged: host.bootId() !== bootId && node?.bootID === host.bootId(),
    ready: node?.ready === "true",
    schedulable: node !== undefined && !node.unschedulable,
    gpus: node?.gpus.allocatable ?? 0,
  };
}

/**
 * Waits until a run has finished or is parked, and returns its journal. After `withinMs` of the lab's time, returns the journal as it is.
 *
 * @param options.look called with the journal every second of the lab's time, and at the end
 */
export async function followed(
  { rack: { clock }, lightsout }: Lab,
  find: () => Promise<RunSummary | undefined>,
  options: { withinMs: number; look?: (entries: readonly Entry[]) => Promise<void> },
): Promise<readonly Entry[]> {
  for (const end = clock.mono() + options.withinMs; ; await clock.sleep(1000)) {
    const run = await find();
    const { entries } = run ? await readJournal(lightsout.store, run.subject) : { entries: [] };
    await options.look?.(entries);
    const last = entries.at(-1)?.is;
    if (last === "finished" || last === "parked" || clock.mono() > end) return entries;
  }
}
