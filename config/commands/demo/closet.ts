import { drillRequested, type Entry } from "#events";
import { nothingAnswers } from "#functions/shared/rules/journals.ts";
import type { RackMachine } from "#test/lab/rack.ts";
import { type Lab, labSpeed } from "./lab.ts";
import { approve, followAndApprove, followed, person } from "./ordered.ts";
import { hasBooted, until } from "./scale.ts";

/** A rack with every power method. */
export const closet: readonly RackMachine[] = [
  { name: "cp-01", bmc: "amt", model: "EliteDesk 800 G9", role: "control-plane", bootMs: 40_000 },
  { name: "cp-02", bmc: "amt", model: "EliteDesk 800 G9", role: "control-plane", bootMs: 40_000 },
  { name: "cp-03", bmc: "amt", model: "EliteDesk 800 G6", role: "control-plane", bootMs: 40_000, watts: 14, mains: ["shelly"] },
  { name: "gpu-01", bmc: "dell", model: "PowerEdge R740", gpus: 4, bootMs: 120_000, mains: ["apc", "apc"] },
  { name: "gpu-02", bmc: "ipmi", model: "SuperWorkstation SYS-551A-T", gpus: 2, bootMs: 90_000 },
  { name: "worker-01", bmc: "dell", model: "PowerEdge R740", bootMs: 60_000 },
  { name: "kvm-01", bmc: "pikvm", model: "Tower PC", bootMs: 30_000 },
  { name: "mini-01", bmc: "wol", model: "Mini PC N100", bootMs: 30_000 },
  { name: "pi-01", bmc: "none", model: "Raspberry Pi 4", bootMs: 30_000, watts: 6, mains: ["shelly"] },
  { name: "vm-01", bmc: "proxmox", model: "Standard PC (Q35)", bootMs: 15_000 },
];

/** The rack of most stories. Wake-on-LAN cannot recover a hung machine, so a site with such a machine is never fully protected. */
export const protectedRack: readonly RackMachine[] = closet.filter(({ bmc }) => bmc !== "wol");

/** Options of `startLab` for the story: short waits, and more recoveries in a day than a fleet is usually allowed. */
export const closetRack = {
  machines: closet.map((machine) => ({ ...machine, bootMs: 20_000 })),
  more: { patience: "5s", grace: "15s", guards: { budget: { fleet: "10/24h" } } },
};

/** The result of `lightsout demo closet`. */
export interface ClosetResult {
  readonly ok: boolean;
  readonly story: "closet";
  readonly machines: readonly Recovered[];
}

interface Recovered {
  readonly machine: string;
  readonly kind: string;
  readonly fault: string;
  /** `back`: proven back, and nobody was asked. `asked`: a person was asked, and the story has answered for them. */
  readonly outcome: "back" | "asked" | "failed";
  /** The question, or why the run has failed. */
  readonly why?: string;
  /** How the run has ended. */
  readonly status: string;
  /** Whether it was tainted out of service, which frees its volumes. That needs proof that it is off. */
  readonly fenced: boolean;
  /** How often Lightsout switched the machine off and on, and how many of those acts came before a person answered. */
  readonly powerActions: { readonly off: number; readonly on: number; readonly beforeAnswer: number };
  readonly proof: { readonly bootIdChanged: boolean; readonly ready: boolean; readonly schedulable: boolean };
}

interface Loss {
  readonly machine: string;
  readonly kind: string;
  /** Its BMC is dead too, so only its outlets are left. */
  readonly bmcDies?: boolean;
  /** A person who is asked must switch it off by hand. */
  readonly needsHands?: true;
}

export const losses: readonly Loss[] = [
  { machine: "cp-01", kind: "amt" },
  { machine: "worker-01", kind: "redfish" },
  { machine: "gpu-02", kind: "ipmi" },
  { machine: "vm-01", kind: "proxmox" },
  { machine: "pi-01", kind: "shelly" },
  { machine: "kvm-01", kind: "pikvm" },
  { machine: "mini-01", kind: "wol", needsHands: true },
  { machine: "gpu-01", kind: "apc", bmcDies: true },
];

/** The fault that is typical of Intel AMT. It takes as long as all others together, because the driver tries again in real time. */
export const deafAmt: readonly Loss[] = [{ machine: "cp-03", kind: "amt and shelly", bmcDies: true }];

/** Neither a plug nor a PiKVM knows which machine it switches. Only a drill shows it. */
const drilled = ["pi-01", "kvm-01"];
/** The speed of the lab's clock while a machine boots, or is not missed yet. Devices answer in real time, so acts need a slower one. */
const waitingSpeed = 80;
/** The speed while evidence is collected from a silent AMT: that takes 8 real seconds, and the step may take 30 s of lab time. */
const retrySpeed = 3;
const byHand = "a person";

/** Loses one machine of each kind in turn. If Lightsout asks, a person says yes. */
export async function playCloset(lab: Lab, say: (line: string) => void, lost = losses): Promise<ClosetResult> {
  for (const { machine } of lost.filter((one) => drilled.includes(one.machine))) {
    say(`A drill verifies that the power method of ${machine} controls the right machine`);
    const { runs } = await lab.lightsout.worker.accept({ type: drillRequested.type, data: { machine }, ...person });
    await followAndApprove(runs[0] ?? "", lab);
  }
  const machines: Recovered[] = [];
  for (const loss of lost) machines.push(await lose(lab, loss, say));
  return { ok: machines.every(({ outcome }) => outcome !== "failed"), story: "closet", machines };
}

async function lose(lab: Lab, { bmcDies = false, kind, machine, needsHands }: Loss, say: (line: string) => void): Promise<Recovered> {
  const { lightsout, rack } = lab;
  const host = rack.host(machine);
  const before = { bootId: host.bootId(), entries: host.log.length };
  const seen = (...what: readonly string[]) =>
    host.log.slice(before.entries).filter((entry) => what.includes(entry.what) && entry.via !== byHand).length;
  const switched = () => ({ off: seen("power-off", "ac-lost", "reset"), on: seen("power-on", "reset") });
  const fault = bmcDies ? "it hangs, and its BMC is dead" : "it hangs";
  say(`${machine} (${host.identity.model}, ${kind}): ${fault}`);
  Object.assign(host.faults, { hang: true, bmcDead: bmcDies });

  const recovery = async () => (await lightsout.worker.runs.since(0, machine)).find((run) => run.function === "node-lost");
  const answered = new Map<string, string>();
  let beforeAnswer = 0;
  const look = async (entries: readonly Entry[]) => {
    const last = entries.at(-1);
    const asksDeadBmc = bmcDies && last?.is === "done" && last.step === nothingAnswers;
    lab.clock.speed(entries.length === 0 || host.posting() ? waitingSpeed : asksDeadBmc ? retrySpeed : labSpeed);
    const asked = entries.findLast((entry) => entry.is === "asked");
    if (!asked || answered.has(asked.nonce)) return;
    if (answered.size === 0) beforeAnswer = switched().off + switched().on;
    answered.set(asked.nonce, asked.ask);
    say(needsHands ? `An operator holds the power button of ${machine}, and approves` : "An operator approves");
    if (needsHands && host.press("force-off", byHand)) await until(lab, `${machine} is off`, () => host.power() === "off");
    await approve((await recovery())?.run ?? "", asked, lab);
  };
  const journal = await followed(lab, recovery, { withinMs: 1_800_000, look });

  const last = journal.at(-1);
  const node = rack.kube.node(machine);
  const proof = {
    bootIdChanged: host.bootId() !== before.bootId && node.status.nodeInfo.bootID === host.bootId(),
    ready: hasBooted(rack, machine),
    schedulable: !node.spec.unschedulable,
  };
  const status = last?.is === "finished" ? last.status : "unfinished";
  const powerActions = { ...switched(), beforeAnswer };
  const isBack = status === "ok" && Object.values(proof).every(Boolean) && powerActions.on === 1 && powerActions.off <= 1;
  const [question] = answered.values();
  const why = isBack ? question : ((await recovery())?.reason ?? "no recovery has started");
  const outcome = !isBack || beforeAnswer > 0 ? "failed" : question === undefined ? "back" : "asked";
  const fenced = journal.some((entry) => entry.is === "intent" && entry.verb === "taint-out-of-service");
  return { machine, kind, fault, outcome, ...(why !== undefined && { why }), status, fenced, powerActions, proof };
}

/** The result in one line. Of a question it shows the first sentence, which says why. */
export const closetLine = ({ machines }: ClosetResult): string =>
  `closet: ${machines
    .map(({ kind, machine, outcome, why }) => {
      const what = { back: "back and verified", asked: `needed an operator (${why?.split(/[.?] /)[0]})`, failed: `failed: ${why}` }[
        outcome
      ];
      return `${machine} (${kind}) ${what}`;
    })
    .join("; ")}`;
