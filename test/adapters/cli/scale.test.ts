import { expect, test } from "vitest";
import type { CapacityRow } from "#adapters/operator/port.ts";
import { wattsKey } from "#events";
import { createScaleRecords } from "#functions/shared/records/scaling.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";
import { inNoTime, operatorOf } from "#test/functions/scaling/operator.ts";
import { alike, minutes, mixed, startSite } from "#test/functions/scaling/site.ts";
import { createRig } from "./rig.ts";

/** A command line over a site in which all machines that can have fallen asleep. */
async function start(options: Parameters<typeof startSite>[0]) {
  const site = await startSite(options);
  const { run } = await inNoTime(site, createRig({ real: operatorOf(site) }));
  for (const { name } of options.policy?.watts ? site.world.machines() : [])
    await site.runtime.store.kv.put("capacity", wattsKey(name), { now: 180, most: 420, standby: 6 }, 0);
  await site.clock.sleep(20 * minutes);
  const cli = async (line: string) => {
    const { err, out } = await inNoTime(site, run(...line.split(" ")));
    return out + err;
  };
  const pend = async (gpus: number, replicas = 1) => {
    site.world.workloads.set("train", { replicas, gpus });
    await site.clock.sleep(20_000);
    return cli(`why pod default/train-${replicas - 1}`);
  };
  return { site, cli, pend, exitOf: async (line: string) => (await inNoTime(site, run(...line.split(" ")))).exit };
}

test("why pod and capacity follow a pod from pending until its machine is idle again", async () => {
  const { cli, pend, site } = await start({ machines: mixed, policy: { watts: { limit: 2000, price: 30 } } });
  expect(await cli("why gpu-1")).toMatch(/^It is asleep .*\n {2}desired +asleep.*v1.13.9 when last seen/s);
  const machines = await cli("machines");
  expect(machines).toMatch(/gpu-1 +asleep/);
  expect(machines).not.toContain("recovery refused");
  site.world.workloads.set("train", { replicas: 1, gpus: 2 });
  await site.clock.sleep(1500);
  expect(await cli("why pod default/train-0")).toContain("not been pending long enough");
  expect(await pend(2)).toMatch(
    /is waiting for gpu-2, whose wake started.*should be ready at [\d :-]+\n.*✔ gpu-2: the pods use 2 of its 2.*gpu-4: fits, but it leaves more.*gpu-1: does not fit/s,
  );
  // The poll of BMCs has jitter, so the waking machine may still have its reading from the sleep.
  expect(await cli("capacity")).toMatch(
    /1 of 3 awake, 2 asleep.*next to wake.*ready in about.*train +waking.*\b(18|192) W now, up to 420 W at full load, power cap 2,000 W.*0\.0\d+ kWh, worth/s,
  );
  await site.clock.sleep(5 * minutes);
  expect(await cli("why pod default/train-0")).toContain("it runs on gpu-2");
  expect(await pend(2, 0)).toContain("the cluster has no pod");
  expect(await cli("capacity --pool workers")).toMatch(/gpu-2 +serving.*sleeps in/);
  expect(await cli("capacity --pool gpu")).toContain("Pools with scaling enabled: workers");
});

test("capacity shows each machine's GPU model and use, also while it sleeps or wakes, and why it is awake", async () => {
  const { cli, pend, site } = await start({ machines: [...mixed, { name: "plain" }] });
  await pend(3);
  expect(await cli("capacity")).toMatch(/gpu-4 +waking .* of 4 +NVIDIA L40S/);
  await site.clock.sleep(3 * minutes);
  site.world.machine("gpu-4").node.labels["nvidia.com/gpu.product"] = "Tesla-T4";
  await site.clock.sleep(minutes);
  const shown = await cli("capacity");
  expect(shown).toContain("Tesla-T4: 3 of 4 GPUs in use, 0 asleep\nNVIDIA L40S: 0 of 3 GPUs in use, 3 asleep");
  expect(shown).toMatch(/gpu-2 +asleep .* 0 of 2 +NVIDIA L40S\ngpu-4 +serving .*it runs default\/train-0.* 3 of 4 +Tesla-T4/);
  expect(JSON.parse(await cli("capacity --json")).machines.at(-1)).not.toHaveProperty("gpus");
});

test("capacity says that the pods of a surplus machine will be evicted", async () => {
  const { cli, pend, site } = await start({
    machines: [
      { name: "a", gpus: 4 },
      { name: "b", gpus: 4 },
    ],
    scale: { consolidate: true },
  });
  await pend(3, 2);
  site.world.workloads.set("web", { replicas: 2, gpus: 1 });
  await site.clock.sleep(5 * minutes);
  expect(await cli("capacity")).toContain("more than half used");
  await pend(3, 0);
  await site.clock.sleep(2 * minutes);
  expect(await cli("capacity")).toMatch(/will be evicted; sleeps in 5\dm.* 1 of 4/);
});

test("why pod says why the sleeping machines are not woken", async () => {
  const { cli, pend } = await start({ machines: alike(3), policy: { watts: { limit: 500 } } });
  expect(await pend(8)).toMatch(/does not fit on any machine.*\n.*gpu-1, gpu-2.* gpu-3: does not fit/);
  expect(await pend(1, 2)).toMatch(/No machine can be woken.*watts.limit is 500 W/);
  expect(await cli("capacity")).toMatch(/cannot be woken: .*watts.limit/);
  await cli("freeze --reason audit");
  expect(await pend(1, 2)).toMatch(/No machine can be woken.*frozen by the local user: audit/);
});

test("a stopped cause is shown, completed and tried again", async () => {
  const { cli, pend, site } = await start({ machines: alike(1) });
  const cause = "default/Deployment/train";
  await createScaleRecords(site.runtime.store).changeDemand(cause, () => ({
    cause,
    since: 0,
    stopped: { at: site.clock.now(), why: "it failed" },
  }));
  expect(await pend(1)).toContain(`it failed. Next: lightsout scale retry ${cause}`);
  expect(await cli("complete -- scale retry d")).toBe(cause);
  expect(await cli("scale retry typo --plan")).toContain("there is no cause named typo");
  expect(await cli("scale retry typo")).toContain("there is no cause named typo");
  await cli(`scale retry ${cause}`);
  expect(await pend(1)).toContain("The pod is waiting for gpu-1");
  expect(await pend(1, 2)).toContain("No sleeping machine is available");
});

test("plans say what the orders then do, and change nothing", async () => {
  const { cli, site } = await start({ machines: alike(4), scale: { min: 1 } });
  await cli("hold gpu-4 --reason fans");
  expect(await cli("sleep gpu-1 --plan")).toMatch(/would stop.*keeps 1 awake/);
  expect(await cli("wake gpu-2 --plan --guards")).toMatch(/power-on gpu-2.*would complete/s);
  expect(await cli("wake gpu-4 --plan")).toMatch(/would stop.*fans/);
  expect(await cli("scale pool workers +2 --plan")).toMatch(/Wake gpu-2.*Wake gpu-3.*would complete/s);
  expect(await cli("scale pool workers 4 --plan")).toMatch(/only 3 of 4 would be awake: gpu-4 .*fans/);
  expect(await cli("scale pool workers -1")).toContain("lightsout scale pool workers 0");
  const onAfter = async (line: string, wait: number) => {
    await cli(line);
    await site.clock.sleep(wait * minutes);
    return site.on();
  };
  expect(await onAfter("capacity", 1)).toEqual(["gpu-1"]);
  expect(await onAfter("scale pool workers +2 --for 2h", 5)).toEqual(["gpu-1", "gpu-2", "gpu-3"]);
  expect(await cli("capacity")).toMatch(/request:workers@local +met/);
  await onAfter("scale pool workers 0", 1);
  expect(await cli("sleep gpu-2 --drain --plan")).toMatch(/Drain.*would complete/s);
  expect(await onAfter("sleep gpu-2", 2)).not.toContain("gpu-2");
  expect(await onAfter("wake gpu-2 --for 2h", 20)).toEqual(["gpu-2"]);
  expect(await cli("capacity")).toContain("stays: local woke it");
  const { causes, saved, watts } = JSON.parse(await cli("capacity --json"));
  expect([causes, watts, Object.keys(saved)]).toEqual([[], { most: 180, now: 198, unmeasured: 0 }, ["kWh"]]);
});

test("shadow says what sleep would have saved, and a machine may be called pod", async () => {
  const { cli, pend, site } = await start({ machines: [{ name: "pod", gpus: 1, trust: "observe" }], policy: { watts: { price: 10 } } });
  await site.clock.sleep(40 * minutes);
  expect(await cli("capacity")).toContain("would sleep, but trust is observe");
  await pend(1);
  await site.clock.sleep(10 * minutes);
  const { machines, saved } = JSON.parse(await cli("shadow --json")).sleep;
  expect(saved.kWh).toBeCloseTo((0.174 * machines[0].asleepMs) / (60 * minutes));
  expect(saved.money).toBeCloseTo(saved.kWh * 10, 1);
  expect(await cli("shadow")).toMatch(/would have saved 0\.\d+ kWh, worth.*low estimate.*default\/train-0.*bootTime/s);
  expect(await cli("why pod")).toContain("Its trust is observe");
});

test("capacity groups 1,200 machines, and --watch prints only changes of state", async () => {
  const real = createFakeOperator();
  const empty = await real.capacity();
  const gpus = { model: "T4", total: 2, used: 0 };
  const machines = alike(1200).map(({ name }, at): CapacityRow => ({ name, gpus, pool: "gpu", state: at < 200 ? "serving" : "asleep" }));
  const supplies = ["mains", "mains", "battery"] as ("mains" | "battery")[];
  real.capacity = async () => {
    const on = supplies.shift();
    if (!on) throw new Error("the end");
    return { ...empty, machines, ups: [{ name: "eaton", on, charge: 90 + supplies.length }] };
  };
  const { out } = await (await createRig({ real })).run("capacity", "--watch");
  expect(out).toMatch(/gpu-201 and 999 more +gpu +asleep +0 of 2000 +T4/);
  expect(out.match(/UPS.*/g)).toEqual(["UPS eaton: on mains, 92 % charged", "UPS eaton: on battery, 90 % charged"]);
});

test("capacity counts the watts of a machine that is on after a failed wake", async () => {
  const { cli, pend, site } = await start({ machines: alike(1), policy: { watts: { limit: 2000 } } });
  site.world.machine("gpu-1").host.gpusMissing = 1;
  await pend(1);
  await site.until("it is quarantined", async () => (await site.runtime.ledger.of("gpu-1")).quarantine);
  await site.clock.sleep(minutes);
  expect(await cli("capacity")).toContain("up to 420 W");
});

test("the plan of maintenance goes on after the wake, and does not print the saved Node", async () => {
  const { cli, site } = await start({ machines: alike(2), scale: { min: 1 } });
  expect(await cli("wake gpu-2 --plan --guards")).toContain("Check that the machine is asleep: yes");
  expect(await cli("drill gpu-2 --plan --guards")).toMatch(/is asleep: yes.*Power on \(wake\).*\(now: off\).*Drain.*would complete/s);
  for (const machine of ["gpu-1", "gpu-2"])
    expect(await cli(`emit upgrade-requested machine=${machine} version=v1.14.0 --plan`)).toMatch(
      /^(?!.*undefined).*Install the new Talos version.*would complete/s,
    );
  expect(site.on()).toEqual(["gpu-1"]);
});

test("why takes a pod as kubectl does", async () => {
  const { cli } = await start({ machines: alike(1) });
  expect(await cli("why pod train")).toContain("no pod default/train");
  for (const pod of ["pod train -n ml", "pod/train -n ml", "pod ml/train"]) expect(await cli(`why ${pod}`)).toContain("no pod ml/train");
});

test("in a freeze, capacity still says who wants a machine off, and promises no airing", async () => {
  const { cli, site } = await start({ machines: alike(2) });
  await site.ended(await site.say("power-off-requested", { machine: "gpu-1", reason: "fans" }));
  expect(await cli("capacity")).toContain("periodic wake on");
  await cli("freeze --reason audit");
  const shown = await cli("capacity");
  expect(shown).toMatch(/gpu-1 +away.*requested that it stay off \(fans\)/);
  expect(shown).not.toContain("periodic wake on");
});

test("capacity --rack shows the machines and the watts of that rack", async () => {
  const machines = alike(3).map((machine, index) => ({ ...machine, rack: index === 0 ? "a" : "b" }));
  const { cli } = await start({ machines, policy: { watts: { limit: 2000, perRack: 900 } } });
  const shown = await cli("capacity --rack b");
  expect(shown.match(/^gpu-\d/gm)).toEqual(["gpu-2", "gpu-3"]);
  expect(shown).toContain("Draw: 12 W now, 900 W per rack");
  expect(await cli("capacity --rack z")).toContain("No machine is in rack z");
});

test("why says that pending pods woke a machine, and not that it is still meant to be on for them", async () => {
  const { cli, pend, site } = await start({ machines: mixed });
  await pend(2);
  await site.clock.sleep(3 * minutes);
  const why = await cli("why gpu-2");
  expect(why).toMatch(/^gpu-2 was woken.*started by the scaler: pending pods of default\/Deployment\/train/);
  expect(why).toMatch(/desired +on, by Lightsout, since [\d :-]+\n/);
});

test("wake --at says when the machine starts, shows in capacity and why, and is cancelled", async () => {
  const { cli, site } = await start({ machines: alike(2) });
  expect(await cli("wake gpu-1 --at 22:00 --for 8h --plan")).toContain("It would complete");
  expect(await cli("capacity")).not.toContain("timed wake");
  expect(await cli("wake gpu-1 --at 22:00 --for 8h")).toMatch(
    /gpu-1 starts at .*22:00:00, because its boot time has not been measured.*06:00:00/s,
  );
  expect(await cli("wake --pool workers --yes --at 23:00")).toMatch(/gpu-1 starts at .*23:00:00.*gpu-2 starts at .*23:00:00/s);
  expect(await cli("capacity")).toMatch(/gpu-1 +asleep.*timed wake in.*request:gpu-1:.*waiting/s);
  expect(await cli("why gpu-1")).toMatch(/^It is asleep .*It starts at .*timed wake .*22:00:00.*timed wake .*23:00:00/s);
  expect(await cli("wake gpu-1 --cancel --at 21:00")).toContain("has no timed wake at");
  expect(await cli("wake gpu-1 --cancel --at 22:00")).toMatch(/cancelled the timed wake of \S+ at .*22:00:00/);
  expect(await cli("wake gpu-1 gpu-2 --cancel")).toMatch(/cancelled the timed wake of gpu-1.*cancelled the timed wake of gpu-2/s);
  expect(await cli("wake gpu-1 --cancel")).toContain("has no timed wake");
  expect(await cli("wake gpu-1 --at 2020-01-01T10:00")).toContain("is in the past");
  expect(await cli("wake gpu-1 --at 2090-01-01T10:00")).toContain("more than 90 days away");
  expect(await cli("wake gpu-9 --at 22:00")).toContain("gpu-9");
  expect([await cli("capacity"), site.wakes()]).toEqual([expect.not.stringContaining("request:"), 0]);
});

test("the plans of timed wakes read as words, and a refusal is a failure also without --wait", async () => {
  const { cli, exitOf } = await start({ machines: alike(2) });
  expect(await cli("wake gpu-1 --at 22:00 --plan")).toMatch(/Calculate the wake time: gpu-1 starts at/);
  const exits = [await exitOf("wake gpu-1 --cancel"), await exitOf("wake gpu-1 --cancel --json"), await exitOf("wake gpu-1 --at 22:00")];
  expect(exits).toEqual([1, 1, 0]);
  expect(await cli("wake gpu-1 --cancel --plan")).toMatch(/List the timed wakes: [\d -]*22:00:00\n/);
  expect(await exitOf("wake gpu-1 --cancel")).toBe(0);
});
