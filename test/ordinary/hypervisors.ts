// A Proxmox host fails with a control plane and a worker, or with the whole cluster.
import type { Layout } from "#test/functions/hypervisors/mod.ts";
import { failures, methods } from "./failures.ts";
import { type Failure, type Method, playOutage } from "./outage.ts";
import { minutes } from "./rig.ts";
import { brokenAmong, defineTable } from "./table.ts";

const three: Layout = { hosts: { pve1: ["cp-01", "w-01"], pve2: ["cp-02", "w-02"], pve3: ["cp-03"] }, onboot: true };
const withBmc: Method = { proxmox: three, declaredHosts: { pve1: {} } };

const hostOff: Failure = { ...failures["host off"], hitsHost: true };

export const hostFailures = defineTable<Failure, Method>({
  name: "hypervisor",
  caption: "Minutes from the failure of a Proxmox host until both pods of its worker run again.",
  rows: {
    hang: { begin: failures.hang.begin, hitsHost: true },
    "host off": hostOff,
    "cord, 10 min": failures["cord, 10 min"],
  },
  columns: {
    "not declared": { proxmox: three },
    BMC: withBmc,
    "BMC, no Sys.Audit": { ...withBmc, proxmox: { ...three, sysAudit: false } },
    plug: { proxmox: three, declaredHosts: { pve1: methods.plug.targetKeys } },
    HA: { ...withBmc, proxmox: { ...three, ha: ["cp-01", "w-01"] } },
    "single host": { ...withBmc, machines: ["cp-01", "w-01"], proxmox: { hosts: { pve1: ["cp-01", "w-01"] }, onboot: true } },
  },
  play: (failure, method, story) => playOutage(failure, { ...method, story }),
});

const goals = { statelessMs: 40_000, statefulMs: 1.5 * minutes };

export const hostGoals = defineTable<Failure, Method>({
  name: "goals for a host",
  caption:
    "Seconds until the Deployment's pod and the StatefulSet's pod run again, if the BMC of one of three hosts reads Off. The goals are 40 and 90.",
  rows: { "host off": hostOff },
  columns: {
    "own addresses": withBmc,
    "one address": { ...withBmc, proxmox: { ...three, via: "pve3" } },
  },
  async play(failure, method, story) {
    const outage = await playOutage(failure, { ...method, story });
    const { broken, podsAt, statelessAt } = outage;
    const missed = brokenAmong({ "stateless goal missed": statelessAt > goals.statelessMs, "goal missed": podsAt > goals.statefulMs });
    return { ...outage, text: `${statelessAt / 1000}, ${podsAt / 1000}`, broken: [...broken, ...missed] };
  },
});
