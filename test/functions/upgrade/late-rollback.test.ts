import { expect, test } from "vitest";
import { upgradeRolledBack } from "#events";
import { joinTimeoutEvent, runtimeCrashEvent } from "#functions/testing/deadlines.ts";
import { findBootFailure } from "#functions/upgrade/rules/boot-failure.ts";
import upgrade from "#functions/upgrade/upgrade.ts";
import { endOf } from "../clusters.ts";
import { type Rig, shows, startRig } from "../rig.ts";

const minutes = 60_000;
const to = "v1.14.0";
const log = "containerd: failed to load TOML";

async function failingUpgrade(machine = "w-01") {
  const trio = ["cp-01", "cp-02", "cp-03"].map((name) => ({ name, role: "control-plane" as const }));
  const rig = await startRig({ machines: ["w-01", ...trio], etcd: true, functions: [upgrade], watch: ["talos"] });
  const box = rig.world.machine(machine);
  box.system.faults.badRuntimes = { [to]: log };
  await rig.clock.sleep(2 * minutes);
  const run = await rig.say("upgrade-requested", { machine, version: to });
  await rig.until("it boots the new version", () => box.system.running?.version === to);
  return { rig, box, run };
}

async function expectBlocked(rig: Rig, machine = "w-01"): Promise<void> {
  const events = await rig.runtime.bus.since(upgradeRolledBack, machine, 0);
  expect(events.map(({ event }) => event.data)).toMatchObject([{ wanted: to, cause: expect.stringContaining(log) }]);
  await rig.say("hold-released", { scope: "machine", name: machine });
  const again = await endOf(rig, await rig.say("upgrade-requested", { machine, version: to }));
  expect(again).toEqual({ status: "refused", reason: expect.stringMatching(/rolled back.*failed to load TOML.*--confirm/) });
}

test.each(["w-01", "cp-02"])("the upgrade of %s says when Talos will roll back, waits for that, and quotes the boot", async (machine) => {
  const { box, rig, run } = await failingUpgrade(machine);
  await shows(rig, run, "Talos rolls back by itself at about");
  expect((await rig.summary(run))?.reason).toContain(`talosctl -n ${machine} rollback`);
  const { reason, status } = await endOf(rig, run);
  expect([status, reason]).toEqual(["failed", expect.stringMatching(/rolled back.*service\[cri\].*failed to load TOML/)]);
  expect(reason).not.toMatch(/dmesg|power cycle/);
  expect([box.isReady(), box.node.unschedulable, box.did.off]).toEqual([true, false, 0]);
  await rig.clock.sleep(2 * minutes);
  await expectBlocked(rig, machine);
});

test("without the old kernel log, the result quotes what Talos reported during the failed boot", async () => {
  const { rig, run } = await failingUpgrade();
  Object.assign(rig.world.ports.talos.of("w-01"), { previousKernelLog: async () => [] });
  expect((await endOf(rig, run)).reason).toMatch(/rolled back.*service cri is Waiting.*failed to load TOML/);
});

test("a rollback after the run was cancelled is recorded", async () => {
  const { rig, run } = await failingUpgrade();
  await rig.clock.sleep(5 * minutes);
  await rig.say("run-cancel-requested", { run });
  await rig.clock.sleep(80 * minutes);
  await expectBlocked(rig);
});

test("a rollback of a version that never answered is recorded, and corrects the quarantine", async () => {
  const { box, rig, run } = await failingUpgrade();
  box.system.faults.silent = true;
  await rig.answer(run, false);
  expect((await endOf(rig, run)).reason).toMatch(/not upgraded \(lost\).*70 minutes/);
  await rig.until("it has rolled back", () => box.system.running?.version !== to);
  box.system.faults.silent = false;
  await rig.clock.sleep(5 * minutes);
  expect((await rig.runtime.ledger.of("w-01")).quarantine?.reason).toMatch(/rolled back.*failed to load TOML/);
  // A later reboot is no second rollback.
  box.panic(1000);
  await rig.clock.sleep(5 * minutes);
  await expectBlocked(rig);
});

const talos = (text: string) => `user: warning: [2026-12-30T14:34:29.899Z]: [talos] ${text}`;
const waiting = talos('task startAllServices (1/1): service "ext-nut-client" to be "up"');

test.each([
  ["a service that keeps crashing", [talos(`service[cri](Waiting): ${runtimeCrashEvent(log)}`), waiting], /^service\[cri\].*TOML"\)$/],
  ["a failed service", [talos(`service[etcd](Failed): ${joinTimeoutEvent}`)], /^service\[etcd\].*initial etcd cluster/],
  [
    "no service that has recovered",
    [talos("service[kubelet](Waiting): Error running x"), talos("service[kubelet](Running): Health check successful"), waiting],
    /ext-nut-client/,
  ],
  ["no argument's value", [talos("service[kubelet](Waiting): Error running x: bad --token=secret")], /--token=\(hidden\)$/],
  ["a panic", [waiting, "kern: emerg: [2026-12-30T14:34:29.899Z]: Kernel panic - not syncing: VFS"], /^Kernel panic/],
])("the line of a failed boot is %s", (_, lines, expected) => {
  expect(findBootFailure(lines)).toMatch(expected);
});
