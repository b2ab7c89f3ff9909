import { expect, test } from "vitest";
import type { VmPlacement } from "#adapters/power/port.ts";
import { DeviceError } from "#events";
import type { Happening } from "./happenings.ts";
import { darkPeriods } from "./hypervisor-faults.ts";
import {
  hypervisorInvariants,
  noExpiredApprovalCounts,
  noHostIsCutInBoot,
  noHostIsCutUnderGuests,
  noRunningVmIsFenced,
} from "./hypervisor-invariants.ts";
import { happening } from "./kept.ts";
import type { Sabotage } from "./process.ts";
import { type History, simulate } from "./simulation.ts";

const hosts = { pve1: ["worker-1"], pve2: ["cp-1", "worker-2"], pve3: ["cp-2"] };
const site = { seed: 1, days: 0.01, machines: 5, processes: 1, evicts: true, timing: true, pace: "leases" } as const;

const historyOf = (happenings: readonly Happening[], ha: readonly string[] = []): History => ({
  ...site,
  proxmox: { hosts, ha, declared: ["pve1"], onboot: true },
  happenings: [happening(300, "the pods of Deployments arrive", "worker-1"), ...happenings],
});

const goesOff = happening(400, "its host goes off", "worker-1");
const migrated = historyOf([happening(400, "migrates from a dying host", "worker-1", 3600, 30)]);
const fencesIn = (story: readonly string[]): string[] => story.filter((line) => /intent.*(taint|out of service)/.test(line));

test.each([
  ["stays on it", 1, historyOf([goesOff])],
  ["has just migrated", 0, migrated],
  ["is migrating", 0, historyOf([happening(400, "migrates from a dying host", "worker-1", 3600, 5)])],
  ["is under HA", 0, historyOf([goesOff], ["worker-1"])],
])("if a host goes off, a VM that %s is fenced %i times", async (_, times, history) => {
  const { story, violations } = await simulate(history, { settles: false });
  expect([fencesIn(story).length, violations], story.join("\n")).toEqual([times, []]);
});

test("a VM that hangs beside a dead host is recovered", async () => {
  const history = historyOf([goesOff, happening(480, "hangs", "worker-2")]);
  const { story, violations } = await simulate({ ...history, days: 0.02 }, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  expect(fencesIn(story).filter((line) => line.includes("worker-2"))).toHaveLength(1);
});

test("a fence from a remembered host is found", async () => {
  const remembered = new Map<string, VmPlacement["host"]>();
  const power: Sabotage["power"] = (real) => ({
    of(machine, why) {
      const port = real.of(machine, why);
      if (!port.placement) return port;
      const askOldHost = async (): Promise<void> => {
        const { host } = await port.placement();
        if (!remembered.has(machine)) remembered.set(machine, host);
        if (remembered.get(machine).id === host.id) return;
        throw new DeviceError("LO_BMC_UNREACHABLE", { target: machine, operation: "read", effect: "none" }, "its host does not answer");
      };
      return {
        ...port,
        state: (signal) => askOldHost().then(() => port.state(signal)),
        activity: (signal) => askOldHost().then(() => port.activity(signal)),
        identity: (signal) => askOldHost().then(() => port.identity(signal)),
        placement: async () => ({ host: remembered.get(machine), hostState: "offline", isQuorate: true }),
      };
    },
  });
  const { story, violations } = await simulate(migrated, { sabotage: { power }, only: noRunningVmIsFenced, settles: false });
  expect(violations, story.join("\n")).toMatchObject([{ what: "worker-1 is fenced while it runs on pve2" }]);
});

test("a host is cut under its guests only if the guards are missing", async () => {
  const history = historyOf([happening(400, "cycle its host --hard", "worker-1")]);
  const options = { only: noHostIsCutUnderGuests, settles: false };
  expect((await simulate(history, options)).violations).toEqual([]);
  const { violations } = await simulate(history, { ...options, sabotage: { guards: () => [] } });
  expect(violations).toMatchObject([{ what: "force-off reaches pve1 while worker-1 serves on it" }]);
});

test("a host is cut during its POST only if Lightsout does not read that", async () => {
  const history = { ...historyOf([happening(400, "its host hangs and shows POST", "worker-1")]), days: 0.013 };
  expect((await simulate(history, { settles: false })).violations).toEqual([]);
  const activity = async () => ({ firmwareUpdate: false, raw: "idle" });
  const power: Sabotage["power"] = (real) => ({
    of: (machine, why) => ({ ...real.of(machine, why), ...(machine === "pve1" && { activity }) }),
  });
  const { violations } = await simulate(history, { sabotage: { power }, only: noHostIsCutInBoot, settles: false });
  expect(violations).toMatchObject([{ what: "pve1 is cut during its POST" }]);
});

test("a host is not switched on the approval from before its repair", async () => {
  const history = { ...historyOf([happening(400, "its host hangs and is repaired", "worker-1")]), days: 0.05 };
  const { story, violations } = await simulate(history, { settles: false });
  expect(violations, story.join("\n")).toEqual([]);
  expect(
    story.filter((line) => /asked.*The hypervisor pve1 is down/.test(line)),
    story.join("\n"),
  ).toHaveLength(2);
});

test("the judge finds a request on an approval from before a long loss of power", () => {
  const host = {};
  darkPeriods.set(host, { from: 0, until: 3_600_000 });
  const judge = (agreed: number) =>
    hypervisorInvariants[noExpiredApprovalCounts](
      { function: "hypervisor-lost", machine: "pve1", run: "run", verb: "force-off" },
      { hypervisors: { host: () => host }, observed: { runs: new Map([["run", { agreed }]]) } },
    );
  expect([judge(60_000), judge(3_700_000)]).toEqual([expect.stringContaining("force-off reaches pve1"), undefined]);
});
