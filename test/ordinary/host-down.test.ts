import { expect, test } from "vitest";
import { powerRecord } from "#events";
import { type HostsRig, withHosts } from "./hosts.ts";
import { minutes, onCall, serves } from "./rig.ts";

const idsOf = async ({ problems }: HostsRig): Promise<string[]> => (await problems()).map(({ id }) => id);
const allMessages = ({ phones }: HostsRig): string => JSON.stringify(phones.of(onCall));

test.for([undefined, "pve1", "pve2"])("a dead host is one problem, and its stateless pods move in 40 s (shared address: %s)", (via) =>
  withHosts({ layout: { via, onboot: true } }, async (rig) => {
    rig.pve1.feed(false);
    await rig.pass(3 * minutes);
    expect(rig.movedAt.web).toBeLessThanOrEqual(40_000);
    expect(await idsOf(rig)).toEqual(["host-down/pve1"]);
    expect(allMessages(rig)).toContain("The Proxmox host pve1 is not responding");
    rig.pve1.feed(true);
    await rig.untilAllClear();
    expect([...rig.tainted]).toEqual([]);
  }),
);

test.for([
  ["hangs", 3],
  ["hangs", 15],
  ["is back", 15],
] as const)(
  "a VM that has taken a pod from a failed host is recovered without approval while that host %s (%i minutes)",
  ([state, after]) =>
    withHosts({ layout: { onboot: true } }, async (rig) => {
      const other = rig.world.machine("w-03");
      rig.pve1.hang();
      await rig.pass(after * minutes);
      expect(other.pods).toMatchObject([{ name: "web" }]);
      if (state === "is back") {
        rig.pve1.press("off");
        rig.pve1.press("on");
        await rig.untilAllClear();
      }
      expect((await rig.type("lightsout why w-03")).out).not.toContain("mass failure");
      other.hang();
      await rig.pass(8 * minutes);
      expect([other.writes.map(({ verb }) => verb), serves(other)], allMessages(rig)).toEqual([["force-off", "power-on"], true]);
      expect((await idsOf(rig)).includes("host-down/pve1")).toBe(state === "hangs");
      expect(allMessages(rig)).not.toContain("Two copies");
    }),
);

test.for<[string, (rig: HostsRig) => { isolate(): void }[]]>([
  ["two silent hosts", ({ hypervisors }) => ["pve1", "pve2"].map(hypervisors.host)],
  ["the silent VMs of a host that answers", ({ world }) => ["w-01", "w-02"].map(world.machine)],
])("%s are a mass failure", ([, failing]) =>
  withHosts({ layout: { hosts: { pve1: ["w-01", "w-02"], pve2: ["w-03"], pve3: ["cp-01", "cp-02", "cp-03"] } } }, async (rig) => {
    for (const machine of failing(rig)) machine.isolate();
    await rig.pass(3 * minutes);
    expect(await idsOf(rig)).toContain("storm/the fleet");
    expect(rig.movedAt.web).toBeUndefined();
  }),
);

test("a dead host and two more VMs are a mass failure, whose message names the host", () =>
  withHosts({ layout: { hosts: { pve1: ["w-01"], pve2: ["w-02", "w-03"], pve3: ["cp-01"] } } }, async (rig) => {
    const others = ["w-02", "w-03"].map(rig.world.machine);
    for (const machine of [rig.pve1, ...others]) machine.hang();
    await rig.pass(6 * minutes);
    expect(others.flatMap(({ writes }) => writes)).toEqual([]);
    expect(allMessages(rig)).toContain("at once, including the VMs of the silent Proxmox host pve1");
    await rig.type("lightsout recover w-02");
    await rig.until(() => serves(others[0]));
  }));

test("the phone's advice frees the pods of each VM, and brings back VMs that do not start with their host", () =>
  withHosts({}, async (rig) => {
    const { pass, problems, pve1, type, world } = rig;
    world.machine("w-02").pods.push({ name: "queue-0", owner: "StatefulSet/queue", hasClaims: true });
    pve1.feed(false);
    await pass(6 * minutes);
    for (const vm of ["w-01", "w-02"]) {
      const confirm = `lightsout attest ${vm} off --reason "it is unplugged"`;
      expect(allMessages(rig)).toContain(`lightsout attest ${vm} off`);
      expect(allMessages(rig)).not.toContain("You may");
      expect((await type(confirm)).exit).toBe(0);
      await pass(minutes);
    }
    expect([[...rig.tainted], rig.movedAt["db-0"] > 0]).toEqual([["w-01", "w-02"], true]);
    expect(allMessages(rig)).toContain("You may start pve1");
    pve1.feed(true);
    await pass(4 * minutes);
    for (const { commands } of await problems()) await type(commands[0].replace(/approve .*/, "$& --yes"));
    await rig.untilAllClear();
  }));

test("a host that gets etcd's quorum through a migration is news that can be accepted, and is named when it dies", () =>
  withHosts({}, async (rig) => {
    const { hypervisors, lightsout, pass, type } = rig;
    const news = async () => (await lightsout.status()).problems.filter(({ id }) => id.includes("quorum-placement"));
    expect(await news()).toEqual([]);
    await hypervisors.migrate("cp-02", "pve1");
    await pass(6 * minutes);
    expect(await news()).toMatchObject([{ id: "quorum-placement/host:pve1", severity: "news", why: expect.stringContaining("cp-02") }]);
    expect((await type("lightsout status --check")).exit).toBe(0);
    await type("lightsout accept quorum-placement/host:pve1");
    await pass(minutes);
    expect(await news()).toMatchObject([{ kind: "accepted" }]);
    rig.pve1.hang();
    await pass(5 * minutes);
    expect(await idsOf(rig)).toContain("host-down/pve1");
  }));

test("a healthy host is not blamed for the silence of a VM that has just been moved to it", () =>
  withHosts({}, async (rig) => {
    rig.pve1.feed(false);
    await rig.pass(minutes);
    const { store } = rig.lightsout.worker.runtime;
    rig.box.bmc.silent = true;
    rig.hypervisors.vm("w-01").node = "pve2";
    await rig.pass(2 * minutes);
    expect((await powerRecord.get(store, "w-01")).host.name).toBe("pve1");
    expect(await idsOf(rig)).toEqual(["host-down/pve1"]);
  }));

test("no power cycle is suggested for a control plane that boots with its host", () =>
  withHosts({ declaredHosts: { pve1: {} }, layout: { hosts: { pve1: ["cp-01", "w-01"] }, onboot: true } }, async (rig) => {
    rig.pve1.feed(false);
    await rig.pass(7.5 * minutes);
    rig.pve1.feed(true);
    await rig.until(() => {
      expect(allMessages(rig)).not.toContain("power cycle cp-01");
      return serves(rig.box);
    });
  }));
