import { describe, expect, test, vi } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { DeviceError } from "#events";
import { createLedger } from "#events/state/ledger.ts";
import powerCycle from "#functions/power/power-cycle.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { endOf } from "../../clusters.ts";
import { notTheSameLookAgain } from "../../everywhere.ts";
import { machine, nothing, startSite } from "../../repair/site.ts";
import { guardsOf, startRig, untouched } from "../../rig.ts";

const functions = await loadFunctions(undefined);
const hardCycle = `lightsout power cycle ${machine} --hard`;

const reject = ({ cluster }, effect = "none", method = "cordon") =>
  vi.spyOn(cluster, method).mockImplementation(async (target, by) => {
    await by.gate?.();
    throw new DeviceError("LO_CLUSTER_UNREACHABLE", { target, operation: "patch", effect }, "failed calling webhook");
  });

describe.for(["none", "unknown"])("when the API rejects the cordon, and the effect is %s", (effect) => {
  test.for([
    ["power-cycle", {}, hardCycle],
    ["machine-reboot-requested", {}, hardCycle],
    ["power-off-requested", {}, `lightsout power off ${machine} --hard`],
    ["upgrade-requested", { version: "v1.13.10" }, "exempt Lightsout's service account"],
  ] as const)("%s is refused with a next step, and leaves nothing behind", async ([type, data, next]) => {
    const rig = await startRig({ machines: [machine, "w-02"], functions });
    reject(rig.ports, effect);
    const ended = await endOf(rig, await rig.say(type, { machine, ...data }));
    expect(ended).toEqual({ status: "refused", reason: expect.stringMatching(`failed calling webhook.*${next}`) });
    const { left, quarantine, want } = await rig.runtime.ledger.of(machine);
    expect([rig.world.machine(machine).did, left ?? quarantine ?? want]).toEqual([untouched, undefined]);
    expect(await rig.ended(await rig.say("power-cycle", { machine, hard: true }))).toBe("ok");
  });
});

test("a repair fences a machine whose pods cannot end, although cordon and taint are rejected", async () => {
  const { box, done, rests, rig, serves } = await startSite({ repair: "power-cycle" });
  reject(rig.ports);
  reject(rig.ports, "none", "taintOutOfService");
  box.sickness.begin("hung-runtime");
  expect(await rests()).toMatchObject({ function: "repair", outcome: { status: "ok" } });
  expect([done().off, serves()]).toEqual([1, true]);
});

test("a repair that must drain reports a rejected cordon, and is retried", async () => {
  const { box, done, machineEntries, pass, rests, rig } = await startSite({ repair: "reboot" });
  const cordon = reject(rig.ports);
  box.sickness.begin("startup-taint");
  expect(await rests()).toMatchObject({ outcome: { status: "refused" } });
  await pass(3);
  expect([done(), JSON.stringify(await machineEntries())]).toEqual([nothing, expect.stringContaining(hardCycle)]);
  cordon.mockRestore();
  expect(await rests(2)).toMatchObject({ outcome: { status: "ok" } });
  await pass(3);
  expect([done().reboots, await machineEntries()]).toEqual([1, []]);
});

test("a rejected cordon neither parks nor quarantines, wherever the instance crashes", async () => {
  const scenario = {
    world(clock, store) {
      const world = createFakeWorld(clock, { machines: [machine] });
      reject(world.ports);
      return { ...world, store };
    },
    ports: ({ ports }) => ({ ...ports }),
    guards: guardsOf,
    data: { machine },
  };
  for (const { hit, status, world } of await crashEverywhere(powerCycle, scenario, () => undefined, { at: notTheSameLookAgain(2) })) {
    const { left, quarantine } = await createLedger(world.store).of(machine);
    expect([status, world.machine(machine).did, left ?? quarantine], hit?.label).toEqual(["refused", untouched, undefined]);
  }
});
