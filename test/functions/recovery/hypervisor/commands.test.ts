import { expect, test } from "vitest";
import { minutes, runToEnd, withRig } from "#test/ordinary/rig.ts";
import { allServe, loneHost, phoneTexts, plug, threeHosts, until, watchPower } from "./site.ts";

test("a host is not switched off under its guests without its name, and its plan says so", () =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    const refusal = /guests are running.*cp-01, w-01.*etcd's quorum.*--confirm pve1/s;
    expect((await rig.type("lightsout power cycle pve1 --plan")).out).toMatch(refusal);
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1")).toMatch(refusal);
    expect(await runToEnd(rig, "power-off", "power off pve1 --hard")).toMatch(refusal);
    expect(await runToEnd(rig, "drill", "drill pve1")).toMatch(refusal);
    expect(sent("pve1")).toEqual([]);
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1 --confirm pve1")).toBe("ok");
    await allServe(rig);
    expect(["pve1", "cp-01", "w-01"].map(sent)).toEqual([["power-off", "power-on"], ["power-on"], ["power-on"]]);
  }));

test("the guests are read again: one that has just arrived counts, as does an undeclared one", () =>
  withRig(threeHosts(), async (rig) => {
    rig.begin();
    const { migrate, others } = rig.hypervisors;
    await migrate("w-01", "pve3", 1000);
    await migrate("w-02", "pve1", 1000);
    expect(await runToEnd(rig, "power-off", "power off pve1")).toMatch(/without a drain: w-02\./);
    others.push({ vmid: 900, node: "pve2", name: "router", type: "lxc", status: "running" });
    expect(await runToEnd(rig, "power-off", "power off pve2")).toMatch(/without a drain: router\./);
    others[0].isHidden = true;
    expect(await runToEnd(rig, "power-off", "power off pve2")).toMatch(/guests that Lightsout cannot see.*VM.Audit/);
    others.pop();
    expect(await runToEnd(rig, "power-off", "power off pve2")).toBe("ok");
    expect(await runToEnd(rig, "power-on", "power on pve2")).toBe("ok");
  }));

test("Lightsout's own host is not switched off, even by name", () =>
  withRig(loneHost({ carriesLightsout: true }), async (rig) => {
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1 --hard --confirm pve1")).toMatch(/could not power it on again/);
  }));

test("a hypervisor is listed, but is no Node, is never installed, and is left out of its pool's commands", () =>
  withRig(threeHosts({ pool: "general" }), async (rig) => {
    const sent = watchPower(rig);
    const { machines } = JSON.parse((await rig.type("lightsout machines --json")).out);
    expect(machines.find(({ name }) => name === "pve1")).toMatchObject({
      role: "hypervisor",
      status: { state: "on" },
      readiness: { state: "ask", code: "hypervisor" },
    });
    expect(await rig.type("lightsout status --check")).toMatchObject({ exit: 0 });
    expect((await rig.lightsout.status()).machines).toMatchObject({ total: 5, serving: 5 });
    const { out } = await rig.type("lightsout why pve1");
    expect(out).toMatch(/guests +w-01/);
    expect(out).not.toMatch(/Talos|failover/);
    expect((await rig.type("lightsout why w-01")).out).toMatch(/host +pve1/);
    for (const verb of ["install", "rebuild", "remove", "recover", "sleep", "upgrade"])
      expect(await runToEnd(rig, verb, `${verb} pve1`), verb).toMatch(/pve1 is a hypervisor/);
    expect((await rig.type("lightsout power off --pool general --plan")).out).not.toContain("pve1");
    expect(sent("pve1")).toEqual([]);

    rig.hypervisors.host("pve1").press("off");
    await rig.clock.sleep(2 * minutes);
    const advice = (await rig.type("lightsout why pve1")).out + (await rig.type("lightsout attention")).out;
    expect(advice).toMatch(/lightsout (power on|approve \S+ --confirm) pve1/);
    expect(advice).not.toMatch(/lightsout (install|recover) pve1/);
  }));

test.for([
  ["with a BMC", threeHosts(), /^ok$/],
  ["alone on a plug", loneHost(plug), /^ok$/],
  ["that names another node", threeHosts({ node: "pve3" }), /While pve1 was off, Proxmox still listed pve3 as online/],
  ["that names no node", threeHosts({ node: "pve9" }), /no online node named pve9/],
] as const)("the drill of a host %s checks the link, and leaves the host on", ([, setup, end]) =>
  withRig(setup, async (rig) => {
    rig.begin();
    expect(await runToEnd(rig, "drill", "drill pve1 --confirm pve1")).toMatch(end);
    expect(rig.hypervisors.host("pve1").up()).toBe(true);
  }),
);

test("a cold start begins with the host", () =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    rig.hypervisors.host("pve1").press("off");
    await rig.clock.sleep(6 * minutes);
    expect(await runToEnd(rig, "cold-start", "cold-start")).toBe("ok");
    await allServe(rig);
    expect(["pve1", "cp-01", "w-01"].map(sent)).toEqual([["power-on"], ["power-on"], ["power-on"]]);
  }));

test("a host's BMC is restarted under its running guests", () =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    expect(await runToEnd(rig, "restart-bmc", "restart-bmc pve1")).toBe("ok");
    expect(rig.hypervisors.host("pve1").writes).toMatchObject([{ verb: "reset-controller" }]);
    expect(["cp-01", "w-01"].flatMap(sent)).toEqual([]);
  }));

test.for(["runs", "hangs"])("the silent BMC of a host that %s is revived, and the VMs are started", (state) =>
  withRig(loneHost({ mains: plug.mains }), async (rig) => {
    const sent = watchPower(rig);
    const host = rig.hypervisors.host("pve1");
    host.bmc.silent = true;
    if (state === "hangs") {
      host.hang();
      await until(rig, "the phone offers a revival", () => phoneTexts(rig).join().includes("lightsout revive pve1"));
    } else expect(await runToEnd(rig, "revive", "revive pve1")).toMatch(/guests are running.*--confirm pve1/s);
    expect(sent("pve1")).toEqual([]);
    expect(await runToEnd(rig, "revive", `revive pve1${state === "runs" ? " --confirm pve1" : ""}`)).toBe("ok");
    await allServe(rig);
    expect(["pve1", "cp-01", "w-01"].map(sent)).toEqual([["mains-off", "mains-on"], ["power-on"], ["power-on"]]);
  }),
);

test("a host that is declared without its role needs its name if it holds etcd's quorum", () =>
  withRig(loneHost({ role: undefined }), async (rig) => {
    const sent = watchPower(rig);
    const host = rig.hypervisors.host("pve1");
    host.sickness.begin("dead-kubelet");
    host.node.exists = false;
    await rig.clock.sleep(minutes);
    expect(await runToEnd(rig, "power-cycle", "power cycle pve1")).toMatch(/host of cp-01, w-01.*role: hypervisor/s);
    expect(sent("pve1")).toEqual([]);
    expect(await runToEnd(rig, "power-off", "power off pve1 --confirm pve1")).toBe("ok");
  }));

test("a host that is declared without its role, and runs only workers, is switched like any machine", () =>
  withRig(threeHosts({ role: undefined }), async (rig) => {
    const host = rig.hypervisors.host("pve1");
    host.sickness.begin("dead-kubelet");
    host.node.exists = false;
    await rig.clock.sleep(minutes);
    expect(await runToEnd(rig, "power-off", "power off pve1")).toBe("ok");
  }));

test("a silent host gets a graceful shutdown if its name is confirmed", () =>
  withRig(loneHost(), async (rig) => {
    const sent = watchPower(rig);
    rig.hypervisors.host("pve1").hang();
    await rig.clock.sleep(minutes);
    await rig.type("lightsout power off pve1 --confirm pve1");
    await until(rig, "the shutdown is sent", () => sent("pve1").length > 0);
    expect(sent("pve1")).toEqual(["power-off"]);
  }));
