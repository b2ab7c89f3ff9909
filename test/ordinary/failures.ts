// Each ordinary failure with each power method.
import { memoize } from "#events";
import type { Hardware } from "./hardware.ts";
import { type Failure, type Method, playOutage } from "./outage.ts";
import { login, minutes, type Story } from "./rig.ts";
import { brokenAmong, defineTable, type Outcome } from "./table.ts";

/** Unlike a cord that the operator has pulled, this cannot be ended early. The cord and the supply of a VM are those of its host. */
const noPower: Failure = { hitsHost: true, begin: ({ setSupply }) => setSupply(false), end: ({ setSupply }) => setSupply(true) };

export const failures = {
  hang: { begin: ({ box }) => box.hang(), needsOnlyCut: true },
  panic: { begin: ({ box }) => box.panic(10_000) },
  "host off": { begin: ({ box }) => box.press("off") },
  "cord, 10 min": { ...noPower, forMs: 10 * minutes },
  "supply, 2 h": { ...noPower, forMs: 120 * minutes },
  "link, 10 min": { begin: ({ setLink }) => setLink(false), end: ({ setLink }) => setLink(true), forMs: 10 * minutes },
  "kubelet dead": { begin: ({ box }) => box.sickness.begin("dead-kubelet") },
  "never boots": {
    begin({ box }) {
      box.host.neverBoots = true;
      box.hang();
    },
    isPermanent: true,
  },
} satisfies Record<string, Failure>;

const repairFromMs = 20 * minutes;

function setStrip({ box, setSupply }: Hardware, works: boolean): void {
  setSupply(works);
  for (const outlet of box.outlets) outlet.silent = !works;
}

/** Failures in two parts. Only the workers' table has them. */
const compoundFailures = {
  "BMC dies after the verdict": {
    ...noPower,
    begin: (_, { box }) => box.hang(),
    afterVerdict: ({ setSupply }) => setSupply(false),
    forMs: 20 * minutes,
  },
  "supply, then setup": {
    hitsHost: true,
    async begin({ box, setCord, setSupply }, { clock }) {
      setSupply(false);
      await clock.sleep(repairFromMs);
      box.host.neverBoots = true;
      setCord(true);
      setSupply(true);
    },
    end({ box }) {
      box.host.neverBoots = false;
      box.press("off");
      box.press("on");
    },
    repairFromMs,
    forMs: repairFromMs + 10 * minutes,
  },
  "cordoned, then off": {
    begin({ box }) {
      box.node.unschedulable = true;
      box.press("off");
    },
    end({ box }) {
      box.node.unschedulable = false;
      box.press("on");
    },
    forMs: 20 * minutes,
  },
  "strip of two": {
    hitsHost: true,
    alsoHits: "w-02",
    begin: (one) => setStrip(one, false),
    end: (one) => setStrip(one, true),
    forMs: 25 * minutes,
  },
} satisfies Record<string, Failure>;

export const methods = {
  quick: {},
  slow: { conditions: { requestMs: 2500 } },
  lossy: { conditions: { misses: 0.1 } },
  AMT: { targetKeys: { bmc: { kind: "amt", address: "192.0.2.200", ...login } } },
  plug: { targetKeys: { bmc: undefined, mains: [{ kind: "shelly", address: "192.0.2.200" }] } },
  WoL: { targetKeys: { bmc: { kind: "wol", address: "192.0.2.255" } } },
  none: { targetKeys: { bmc: undefined } },
  "Proxmox VM": { proxmox: { hosts: { pve1: ["w-01"], pve2: ["cp-01"], pve3: [] }, onboot: true } },
} satisfies Record<string, Method>;

const withoutPowerMethod = memoize((failure: Failure) => playOutage(failure, methods.none));

/** A power method may delay the pods by three minutes, and by five more for each further answer that it needs before they run. */
async function playAgainstNone(failure: Failure, method: Method, story?: Story): Promise<Outcome> {
  const none = await withoutPowerMethod(failure);
  const outcome = method === methods.none && !story ? none : await playOutage(failure, { ...method, story });
  const allowedMs = (3 + 5 * Math.max(0, outcome.answersForPods - none.answersForPods)) * minutes;
  const isWorse = outcome.podsAt > none.podsAt + allowedMs;
  return { ...outcome, broken: [...outcome.broken, ...brokenAmong({ "worse than no power method": isWorse })] };
}

export const workerFailures = defineTable<Failure, Method>({
  name: "failures",
  caption: "Minutes from a worker's failure until both of its pods run again. The operator's actions are in brackets.",
  rows: { ...failures, ...compoundFailures },
  columns: methods,
  play: playAgainstNone,
});

/** One worker is enough to take the pods, and each machine costs time. */
const controlPlane = { target: "cp-01", machines: ["cp-01", "cp-02", "cp-03", "w-01"] };

export const controlPlaneFailures = defineTable<Failure, Method>({
  name: "control plane",
  caption: "Minutes from a control plane's failure until both of its pods run again.",
  rows: failures,
  columns: methods,
  play: (failure, method, story) => playOutage(failure, { ...method, ...controlPlane, story }),
});
