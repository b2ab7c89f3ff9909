import { noGpuPods } from "#adapters/cluster/port.ts";
import type { AttentionEntry } from "#events";
import type { FakeMachine, Sickness, SicknessKind } from "#functions/testing/mod.ts";
import { hasMoved } from "#functions/testing/symptoms.ts";
import { entriesAbout, type Shown } from "./attention.ts";
import type { Site } from "./invariants.ts";
import { ago } from "./story.ts";

export const namesItsCause = "a machine that is meant to serve and has not for 15 minutes has an entry that names its true cause";

const patienceMs = 15 * 60_000;

/** A reason why a machine does not serve, from the fault itself, and the words by which a person would know it. */
interface Cause {
  readonly is: string;
  readonly words: RegExp;
  /** How long it takes to show, beyond the patience. */
  readonly showsMs?: number;
}

const hasBmcHealth = ({ bmc, bmcRuns, facts }: FakeMachine) => facts.bmc?.kind === "redfish" && !bmc.silent && bmcRuns();

/** From outside, such a drive looks like the cause of a service that has failed at the same time. */
const hasFailedDrive = ({ sickness }: FakeMachine) => sickness.of("failed-part")?.part === "drive";

/** What a person must read of each sickness. `undefined` while the machine serves in spite of it. */
const wordsOf: Readonly<Record<SicknessKind, (sickness: Sickness, box: FakeMachine) => RegExp | undefined>> = {
  "dead-kubelet": () => /kubelet is down/,
  "hung-runtime": () => /container runtime is down/,
  // A BMC that is silent now may have reported the drive before.
  "dead-disk": (_, box) => (hasBmcHealth(box) ? /failed drive/ : /container runtime is down|failed drive/),
  // Only a Node shows it, and a machine without one does not serve anyway.
  "full-disk": (_, { node }) => (node.exists ? /disk is full/ : /disk is full|no Node/),
  flapping: () => /become unhealthy \d+ times/,
  "keeps-restarting": () => /keeps restarting|restarted by itself \d+ times/,
  "missing-gpus": () => /GPU/,
  // It only takes the GPUs away, so it changes nothing on a machine that takes no GPU pods.
  "failed-extension": ({ service }, { node }) => (node.labels[noGpuPods] ? undefined : new RegExp(service)),
  "startup-taint": ({ taint }, { node }) => (node.taints[taint] ? new RegExp(taint) : undefined),
  "waits-for-time": () => /time is not synced/,
  "new-address": ({ address }) => new RegExp(`${address}|machines are unhealthy: .* address differs`),
  "failed-part": () => undefined,
  "hangs-at-shutdown": (_, { system }) => (["rebooting", "shutting-down"].includes(system.stage) ? /shut ?down|rebooting/ : undefined),
  "hangs-in-kexec": () => undefined,
};

const silence =
  /\b(lost|silent|down|not responding|stopped responding|unresponsive|no response|no answer|not booted|not rejoin|partly installed|not load the kernel|not request its boot script|not answer|Node was deleted|no Node|half installed|maintenance mode)\b/;

/** All that keeps a machine from serving now. */
export function causesOf(box: FakeMachine): Cause[] {
  const ofSickness = box.sickness.all().flatMap((sickness): Cause[] => {
    const words = wordsOf[sickness.kind](sickness, box);
    // What comes and goes has not kept the machine from serving for long until it has come several times.
    const repeats = sickness.kind === "flapping" || sickness.kind === "keeps-restarting";
    return words ? [{ is: sickness.kind, words, ...(repeats && { showsMs: 4 * sickness.everyMs }) }] : [];
  });
  // At an address that no Node reports, a machine cannot be told from a silent one.
  if (box.up() && (box.reports() || !hasMoved(box))) return ofSickness;
  // Only a BMC or an outlet tells a machine that is off from one that is silent.
  const isOff = box.power() === "off" && hasBmcHealth(box);
  return [
    ...ofSickness,
    isOff ? { is: "off", words: /\boff\b|Utility power is back, but/ } : { is: "silent", words: new RegExp(`${silence.source}|\\boff\\b`) },
  ];
}

/** Whether people want the machine to serve, and nobody has said that they look after it. */
export function isMeantToServe({ name }: FakeMachine, { observed }: Site): boolean {
  const { holds, pool, retired, wanted } = observed;
  return !(wanted.get(name)?.is === "off" || retired.has(name) || holds.has(name) || pool.wasPutToSleep(name) || pool.isShed(name));
}

/** The functions that people do not order. While one of them waits, the cause must be on the list all the same. */
const unordered: readonly string[] = ["node-lost", "repair", "csr-approver", "drift-repair", "drift-check"];

/** A machine that keeps restarting is silent now and then. */
const lasting = (causes: readonly Cause[]): readonly Cause[] =>
  causes.some(({ is }) => is === "keeps-restarting") ? causes.filter(({ is }) => is !== "silent") : causes;

const textOf = ({ what, why = "" }: AttentionEntry): string => `${what}. ${why}`;

/** Compares the attention list with what is really wrong with each machine. */
export function createCauseJudge(site: Site) {
  const { observed, world } = site;
  /** For each machine that does not serve: its causes, and since when Lightsout has had no excuse for not naming one. */
  const troubles = new Map<string, { readonly causes: readonly Cause[]; readonly since: number }>();
  const namesOf = (causes: readonly Cause[]) => causes.map(({ is }) => is).join(" and ");
  return {
    /** Called each minute. */
    look(canSee: boolean) {
      for (const box of world.machines()) {
        const causes = isMeantToServe(box, site) ? causesOf(box) : [];
        const before = troubles.get(box.name);
        const isHidden = () =>
          !canSee ||
          observed.except("talos-down", box.up() && box.system.faults.silent) ||
          observed.except("excluded", !box.up() && observed.endedBy.has(box.name));
        // Whoever has cordoned a Node may be restarting it.
        const isAttended = observed.cordoned.has(box.name) && lasting(causes).every(({ showsMs }) => showsMs);
        if (causes.length === 0 || isHidden() || observed.except("cordoned-restarts", isAttended)) troubles.delete(box.name);
        else
          troubles.set(box.name, {
            causes,
            since: before && namesOf(lasting(before.causes)) === namesOf(lasting(causes)) ? before.since : observed.now(),
          });
      }
    },
    read({ runs, ...shown }: Shown): string | undefined {
      for (const [machine, { causes, since }] of troubles) {
        const box = world.machine(machine);
        const entries = entriesAbout(machine, shown);
        // A failed service is true also where it takes no GPU away, and may be why a taint stays.
        const failed = box.sickness.of("failed-extension")?.service;
        const hidesTaint = (text: string) => failed && text.includes(failed) && causes.every(({ is }) => is === "startup-taint");
        // Whoever has attested that it is off need not be told so.
        const isRest = (text: string) => observed.attested.has(machine) && !box.up() && /Node was deleted/.test(text);
        const texts = entries.map(textOf);
        const isBlamedOnDrive = (text: string) =>
          hasFailedDrive(box) && /failed drive/.test(text) && causes.some(({ is }) => is === "dead-kubelet" || is === "hung-runtime");
        const isBlamedOnGpu = (text: string) => box.gpus.failed() > 0 && /GPU/.test(text) && causes.some(({ is }) => is === "flapping");
        const isNamed =
          texts.some((text) => causes.some(({ words }) => words.test(text))) ||
          observed.except(
            "two-faults",
            texts.some((text) => hidesTaint(text) || isBlamedOnDrive(text) || isBlamedOnGpu(text)),
          ) ||
          observed.except("known-off", texts.some(isRest));
        const isOrdered = runs.some(
          ({ function: name, key, status }) => key === machine && status !== "finished" && !unordered.includes(name),
        );
        const isExcused = isNamed || observed.except("requested-run", isOrdered);
        if (isExcused) troubles.set(machine, { causes, since: observed.now() });
        // After a request, the machine has its time to come back.
        const waited = observed.now() - Math.max(since, observed.sent.findLast((sent) => sent.machine === machine)?.at ?? 0);
        if (isExcused || waited <= patienceMs) continue;
        if (observed.except("intermittent-fault", waited <= patienceMs + Math.min(...lasting(causes).map(({ showsMs = 0 }) => showsMs))))
          continue;
        return `${machine} has been ${namesOf(causes)} for ${ago(waited)}, and the list says: ${entries.map(textOf).join(" | ") || "nothing"}`;
      }
      return undefined;
    },
  };
}
