// Each ordinary failure with each power method.
import { type Failure, type Method, playOutage } from "./outage.ts";
import { login, minutes } from "./rig.ts";
import { defineTable } from "./table.ts";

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

export const workerFailures = defineTable<Failure, Method>({
  name: "failures",
  caption: "Minutes from a worker's failure until both of its pods run again. The operator's actions are in brackets.",
  rows: failures,
  columns: methods,
  play: (failure, method, story) => playOutage(failure, { ...method, story }),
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
