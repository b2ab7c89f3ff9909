import { expect, test } from "vitest";
import { kubectlDrain, replaceCard, visit } from "#test/bench/hall/people.ts";
import { offersEight } from "#test/bench/hall/pods.ts";
import { hours, minutes } from "#test/bench/hall/rig.ts";
import { die, inHall, type SmallHall } from "#test/bench/hall/small.ts";

const leads = ({ rings }: SmallHall) => rings.map(({ lead }) => lead);
const reportOf = async ({ type }: SmallHall, options: string) => JSON.parse((await type(`lightsout report --json ${options}`)).out);

test(
  "work on drained machines alerts nobody, with or without a hold, and they are recovered afterwards",
  inHall(4, async (hall) => {
    const { box, clock, lightsout, type, until } = hall;
    const drained = [box(1), box(2), box(4)];
    drained.forEach(kubectlDrain);
    await type("lightsout power off g003");
    await clock.sleep(5 * minutes);
    await type('lightsout hold g002 g003 reserve-2 --reason "new fan"');
    box(3).feed(false);
    const visits = Promise.all(drained.map((one) => visit(hall, one, () => undefined)));
    for (let minute = 0; minute < 27; minute += 3) {
      const status = await lightsout.status();
      expect(status, status.summary).toMatchObject({ ok: true, machines: { serving: 5, notServing: 3, off: 1, outForRepair: 5 } });
      await clock.sleep(3 * minutes);
    }
    expect((await type("lightsout status")).out).toMatch(/g001 +3\dm.* cordoned by someone else.*reserve-2 .*new fan \(still serving\)/s);
    box(3).feed(true);
    expect(await visits).toEqual([0, 0, 0]);
    await clock.sleep(2 * minutes);
    for (const command of ["release g002", "release g003", "power on g003"]) await type(`lightsout ${command}`);
    await clock.sleep(10 * minutes);
    box(1).node.unschedulable = false;
    await clock.sleep(10 * minutes);
    expect(leads(hall)).toEqual([]);
    box(1).hang();
    expect(await until(() => offersEight(box(1)) && offersEight(box(3)), 20 * minutes)).toBe(true);
  }),
);

test(
  "a GPU out of service and a quarantine alert once each, count as downtime, and their repair is quiet",
  inHall(2, async (hall) => {
    const { box, clock, lightsout, type } = hall;
    box(2).gpus.fail({ xid: 54, curedBy: "never" });
    die(box(1));
    await clock.sleep(1.5 * hours);
    const alerts = leads(hall);
    expect(alerts).toEqual([expect.stringContaining("g002 is out of service"), expect.stringContaining("g001")]);
    const { machines, outForRepair } = await lightsout.status();
    expect(machines).toMatchObject({ total: 7, serving: 5, notServing: 2, outForRepair: 2 });
    expect(outForRepair.map(({ reason }) => reason)).toEqual(["gpu", "quarantine"]);
    const lost = { availability: 0, upMs: 0, unplannedMs: hours, outForRepairMs: hours, gpuHoursLost: 8 };
    expect((await reportOf(hall, "--since 1h --machine g002")).total).toMatchObject(lost);
    expect((await type("lightsout report --since 1h")).out).toMatch(/Out for repair: .*GPU-hours lost: 16\b.*UNKNOWN +REPAIR/s);

    const fixBoot = () => Object.assign(box(1).host, { neverBoots: false });
    await Promise.all([visit(hall, box(1), fixBoot), visit(hall, box(2), () => replaceCard(box(2), 0))]);
    await clock.sleep(20 * minutes);
    expect(leads(hall)).toEqual(alerts);
    const { total } = await reportOf(hall, "--since 2h --machine g002");
    expect(total.upMs).toBeGreaterThan(5 * minutes);
    expect(total.upMs + total.unplannedMs + total.plannedMs).toBe(2 * hours);
    expect((await reportOf(hall, "--since 5m")).total).toMatchObject({ availability: 1, outForRepairMs: 0 });
  }),
);

test(
  "a cordoned worker without a hold alerts once after an hour down, which is unplanned downtime",
  inHall(2, async (hall) => {
    for (const number of [1, 2]) kubectlDrain(hall.box(number));
    await hall.type("lightsout hold g001 --reason mainboard");
    const visits = Promise.all([1, 2].map((number) => visit(hall, hall.box(number), () => undefined, { ms: 80 * minutes })));
    await hall.clock.sleep(58 * minutes);
    expect(leads(hall)).toEqual([]);
    await hall.clock.sleep(15 * minutes);
    const { machines } = await reportOf(hall, "--since 10m");
    expect(machines.slice(0, 2)).toMatchObject([
      { machine: "g002", unplannedMs: 10 * minutes },
      { machine: "g001", plannedMs: 10 * minutes },
    ]);
    await visits;
    await hall.clock.sleep(10 * minutes);
    expect(leads(hall)).toEqual(["g002 is cordoned by someone else, and has been down for over an hour"]);
    expect(hall.rings[0].advice).toContain("lightsout hold g002 --for 1d");
  }),
);

test(
  "a failed fan alerts once, and not again while it is replaced",
  inHall(1, async (hall) => {
    const box = hall.box(1);
    box.sickness.begin("failed-part", { part: "fan" });
    kubectlDrain(box);
    await hall.until(() => hall.rings.length > 0, 2 * hours);
    await visit(hall, box, () => box.sickness.mend());
    await hall.clock.sleep(15 * minutes);
    expect(leads(hall)).toEqual(["g001 has a failed fan"]);
  }),
);

test(
  "a stuck pod alerts despite a cordon or a hold, and the manual fence is offered",
  inHall(5, async ({ box, clock, rings, type }) => {
    box(1).node.unschedulable = true;
    await type("lightsout hold g005 --reason fan");
    await clock.sleep(minutes);
    for (const number of [1, 5]) box(number).feed(false);
    await clock.sleep(25 * minutes);
    expect(rings.map(({ advice }) => advice).join()).toContain("lightsout attest g001");
    expect(rings.map(({ text }) => text).join()).toContain("g005");
  }),
);

test(
  "the crash of a held machine alerts only if a workload is left without a pod",
  inHall(2, async (hall) => {
    const { box, clock, type, world } = hall;
    const web = { name: "web", owner: "Deployment/web" };
    world.machine("reserve-1").pods.push(web);
    box(1).pods = [{ name: "api", owner: "Deployment/api" }];
    box(2).pods = [web];
    await type("lightsout hold g001 g002 --for 1d --reason demo");
    for (const number of [1, 2]) box(number).feed(false);
    // Kubernetes evicts the pods before the outage is reported, so neither counts as stuck.
    await clock.sleep(3 * minutes);
    for (const one of [box(1), box(2)]) one.pods = one.pods.map((pod) => ({ ...pod, evicted: true }));
    await clock.sleep(20 * minutes);
    expect(leads(hall)).toEqual([expect.stringContaining("g001 is down")]);
  }),
);

test.each(["cp-1", "g001"])("a held control plane or storage node that loses power alerts once: %s", (name) =>
  inHall(1, async ({ clock, rings, type, world }) => {
    world.ports.storage.nodes = async () => new Map([["g001", "it runs Ceph OSD 3"]]);
    const box = world.machine(name);
    kubectlDrain(box);
    await type(`lightsout hold ${name} --reason fan`);
    box.feed(false);
    await clock.sleep(25 * minutes);
    box.feed(true);
    await clock.sleep(15 * minutes);
    expect(rings.map(({ text }) => text)).toEqual([expect.stringContaining(name)]);
  })(),
);
