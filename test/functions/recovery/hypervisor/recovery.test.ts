import { expect, test } from "vitest";
import { hypervisorRecord } from "#events";
import { minutes, runToEnd, serves, withRig } from "#test/ordinary/rig.ts";
import {
  allServe,
  approve,
  endOfRecovery,
  loneHost,
  phoneTexts,
  plug,
  recoveriesOf,
  requestFor,
  threeHosts,
  until,
  watchPower,
} from "./site.ts";

const cycle = ["force-off", "power-on"];

test.for([
  ["a BMC, without onboot", {}, false, cycle],
  ["a BMC and onboot", {}, true, cycle],
  ["only a plug, as a pet", { ...plug, pet: true }, false, ["mains-off", "mains-on"]],
] as const)("a lone hung host with %s is back after the one approval that the phone offers", ([, keys, onboot, expected]) =>
  withRig({ ...loneHost(keys, onboot), siteKeys: { trust: onboot ? "auto" : "ask" } }, async (rig) => {
    const sent = watchPower(rig);
    rig.hypervisors.host("pve1").hang();
    const { reason, run } = await requestFor(rig);
    expect(reason).toMatch(/cp-01, w-01.*guests that Lightsout cannot see/);
    const offer = /lightsout approve \S+ --confirm pve1/;
    const { message } = await until(rig, "the phone rings", () => rig.phones.all.find((one) => offer.test(one.message.lines.join())));
    expect(message.severity).toBe("urgent");
    expect(message.buttons.map(({ does }) => does)).not.toContain("approve");
    expect((await rig.lightsout.worker.runs.open()).filter(({ status }) => status === "asking")).toMatchObject([{ run }]);
    expect(sent("pve1")).toEqual([]);

    await rig.type(`${offer.exec(message.lines.join())[0]} --yes`);
    await until(rig, "the VMs serve", () => {
      expect(phoneTexts(rig).join()).not.toContain("power cycle cp-01");
      return serves(rig.box);
    });
    expect(await endOfRecovery(rig)).toMatch(/^ok.*Verified guests: cp-01, w-01$/);
    await allServe(rig);
    await until(rig, "all is clear", async () => (await rig.type("lightsout status --check")).exit === 0);
    expect(sent("pve1")).toEqual(expected);
    for (const vm of ["cp-01", "w-01"]) expect(sent(vm).join()).toMatch(onboot ? /^(power-on)?$/ : /^power-on$/);
    expect(rig.world.violations()).toEqual([]);
  }),
);

test("an approval without the name is refused, a declined request is not repeated, and the advice then works", () =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    rig.hypervisors.host("pve1").hang();
    await requestFor(rig);
    expect((await rig.type("lightsout approve pve1 --yes")).out).toMatch(/needs the hypervisor's name/);
    const [{ digest, nonce, run, step }] = JSON.parse((await rig.type("lightsout questions --json")).out).questions;
    await rig.clock.sleep(minutes);
    for (const command of ["why pve1", "why w-01", `show ${run}`, "attention"]) {
      const offers = (await rig.type(`lightsout ${command}`)).out.match(/lightsout approve .*/g);
      for (const offer of offers) expect(offer, command).toMatch(/--confirm pve1|--refuse/);
    }
    const decision = { run, step, nonce, digest, approve: true, confirm: "pve2" };
    await expect(rig.lightsout.submit("approval-decided", decision, "wrong")).rejects.toThrow(/needs the hypervisor's name pve1/);
    await rig.type("lightsout approve pve1 --refuse");
    await rig.clock.sleep(12 * minutes);
    expect([(await recoveriesOf(rig)).length, sent("pve1")]).toEqual([1, []]);
    expect((await rig.type("lightsout attention")).out).toContain("lightsout power cycle pve1 --hard");
    expect(phoneTexts(rig).join()).toContain("lightsout power cycle pve1 --hard");
    expect((await rig.type("lightsout attention")).out).not.toContain("power cycle cp-01");
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1")).toMatch(/^refused.*add --hard/s);
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1 --hard")).toBe("ok");
    await allServe(rig);
  }));

test("after a declined request, the phone offers both the host's power cycle and the confirmation of its VM", () =>
  withRig(threeHosts(), async (rig) => {
    rig.begin();
    rig.box.pods.push({ name: "db-0", owner: "StatefulSet/db", hasClaims: true });
    rig.hypervisors.host("pve1").hang();
    await requestFor(rig);
    expect(phoneTexts(rig).join()).not.toContain("--hard");
    await rig.type("lightsout approve pve1 --refuse");
    await rig.clock.sleep(minutes);
    expect(phoneTexts(rig).at(-1)).toMatch(/lightsout power cycle pve1 --hard.*lightsout attest w-01 off/s);
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1 --hard")).toBe("ok");
    await allServe(rig);
  }));

test.for([
  ["in a cluster", threeHosts({}, true)],
  ["alone", loneHost({}, true)],
] as const)("when a host is repaired after its recovery has failed, the last message says that all are back (%s)", ([, setup]) =>
  withRig(setup, async (rig) => {
    rig.begin();
    const pve1 = rig.hypervisors.host("pve1");
    pve1.hang();
    pve1.host.bootMs = 1000 * minutes;
    await approve(rig);
    expect(await endOfRecovery(rig)).toMatch(/^failed/);
    await rig.clock.sleep(5 * minutes);
    pve1.host.bootMs = 40_000;
    pve1.press("off");
    pve1.press("on");
    await allServe(rig);
    await until(rig, "all messages are closed", () => rig.phones.all.every(({ message }) => message.over));
    expect(phoneTexts(rig).join()).not.toMatch(/failed|will not restart/);
    expect(phoneTexts(rig).at(-1)).toMatch(/^(?=.*pve1)(?=.*w-01).* are back in service/);
  }),
);

test("a host that somebody restarts just before the approval is not cut, and its VMs are started", () =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    const host = rig.hypervisors.host("pve1");
    host.hang();
    await requestFor(rig);
    host.press("off");
    host.press("on");
    await approve(rig);
    expect(await endOfRecovery(rig)).toMatch(/Verified guests: cp-01, w-01$/);
    expect(sent("pve1")).toEqual([]);
  }));

test("the request is withdrawn when the host returns by itself", () =>
  withRig(loneHost({}, true), async (rig) => {
    const sent = watchPower(rig);
    const host = rig.hypervisors.host("pve1");
    host.hang();
    await requestFor(rig);
    host.press("off");
    host.press("on");
    expect(await endOfRecovery(rig)).toMatch(/^ok.*responds again/);
    await allServe(rig);
    expect(["pve1", "cp-01", "w-01"].flatMap(sent)).toEqual([]);
  }));

test.for(["pve1", "cp-01", "w-01"])("if %s does not boot, operators are told, and nothing is power-cycled again", (name) =>
  withRig({ ...loneHost({}, true), siteKeys: { guards: { quorumLoss: "power-cycle" } } }, async (rig) => {
    const sent = watchPower(rig);
    rig.hypervisors.host("pve1").hang();
    rig.world.machine(name).host.bootMs = 1000 * minutes;
    await approve(rig);
    const earlier = phoneTexts(rig);
    await rig.clock.sleep(20 * minutes);
    expect([(await recoveriesOf(rig)).length, sent("pve1")]).toEqual([1, cycle]);
    expect(["cp-01", "w-01"].flatMap(sent)).not.toContain("force-off");
    expect(
      phoneTexts(rig)
        .filter((text) => !earlier.includes(text))
        .join(),
    ).toContain(name);
    expect((await rig.type("lightsout attention")).out).toContain(name);
  }),
);

test.for(["hangs", "is switched off"])("in a cluster, a host that %s is back after one approval, and later failures are new ones", (how) =>
  withRig(threeHosts(), async (rig) => {
    const sent = watchPower(rig);
    const host = rig.hypervisors.host("pve1");
    if (how === "hangs") host.hang();
    else host.press("off");
    expect((await requestFor(rig)).reason).toMatch(how === "hangs" ? /would be forced off/ : /somebody may be working on it/);
    await approve(rig);
    expect(await endOfRecovery(rig)).toMatch(/Verified guests: w-01$/);
    await allServe(rig);
    expect([sent("pve1"), sent("w-01")]).toEqual([how === "hangs" ? cycle : ["power-on"], ["power-on"]]);
    await rig.clock.sleep(2 * minutes);
    expect(phoneTexts(rig).join()).toContain("pve1, w-01 are back in service.");
    rig.box.hang();
    await until(rig, "the VM is power-cycled", () => sent("w-01").length === 3);
    expect(rig.world.violations()).toEqual([]);
  }),
);

test("two hung hosts are cut one at a time", () =>
  withRig(threeHosts(), async (rig) => {
    const sent = watchPower(rig);
    for (const host of ["pve1", "pve2"]) rig.hypervisors.host(host).hang();
    expect((await requestFor(rig, "pve2")).reason).toMatch(/Check the network first.*pve1/);
    for (const host of ["pve1", "pve2"]) await approve(rig, host);
    await until(rig, "both are cut", () => sent("pve1").length > 0 && sent("pve2").length > 0);
    expect(["pve1", "pve2"].filter((host) => rig.hypervisors.host(host).up())).toHaveLength(1);
    await allServe(rig);
    expect([sent("pve1"), sent("pve2")]).toEqual([cycle, cycle]);
  }));

test("a held host gets its request when the hold ends, and a VM that is meant to be off stays off", () =>
  withRig(loneHost(), async (rig) => {
    expect(await runToEnd(rig, "power-off", "power off w-01")).toBe("ok");
    await rig.type("lightsout hold pve1 --reason updates");
    const sent = watchPower(rig);
    rig.hypervisors.host("pve1").hang();
    await rig.clock.sleep(8 * minutes);
    expect(await recoveriesOf(rig)).toEqual([]);
    await rig.type("lightsout release pve1");
    await approve(rig);
    expect(await endOfRecovery(rig)).toMatch(/Verified guests: cp-01\. Not started.*w-01$/);
    expect(sent("w-01")).toEqual([]);
  }));

test.for([
  ["carries Lightsout", { carriesLightsout: true }, /never switched off/],
  ["is only observed", { trust: "observe" }, /observe mode/],
] as const)("a hung host that %s is reported, and gets no request", ([, keys, why]) =>
  withRig(threeHosts(keys), async (rig) => {
    rig.begin();
    rig.hypervisors.host("pve1").hang();
    await until(rig, "the problem", async () => why.test(JSON.stringify(await rig.lightsout.worker.runtime.attention.all())));
    expect(await recoveriesOf(rig)).toEqual([]);
  }),
);

test("a failing liveness check is no hang while a guest runs, nor if the check has never passed", () =>
  withRig(loneHost(), async (rig) => {
    const host = rig.hypervisors.host("pve1");
    const { attention, store } = rig.lightsout.worker.runtime;
    const isListed = (why: RegExp) => async () => why.test(JSON.stringify(await attention.all()));
    rig.begin();
    Object.assign(host, { facts: { ...host.facts, alive: "tcp://198.51.100.10:22" } });
    await until(rig, "the guests contradict the check", isListed(/show that it still runs/));
    await hypervisorRecord.change(store, "pve1", () => null);
    host.hang();
    await until(rig, "the check counts for nothing", isListed(/never passed/));
    await rig.clock.sleep(6 * minutes);
    expect(await recoveriesOf(rig)).toEqual([]);
  }));

test("an approved recovery waits for a silent BMC, and continues when it answers", () =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    const host = rig.hypervisors.host("pve1");
    host.hang();
    await requestFor(rig);
    host.bmc.silent = true;
    await approve(rig);
    await until(rig, "the run stalls", async () => (await recoveriesOf(rig))[0].stalled);
    host.bmc.silent = false;
    expect(await endOfRecovery(rig)).toMatch(/Verified guests: cp-01, w-01$/);
    expect(sent("pve1")).toEqual(cycle);
  }));
