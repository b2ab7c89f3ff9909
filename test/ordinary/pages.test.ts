// What the phone says during an outage, and when it stays silent.
import { expect, test } from "vitest";
import { minutes, type OrdinaryRig, onCall, serves, tickMs, withRig } from "./rig.ts";

const database = { name: "db-0", owner: "StatefulSet/db", hasClaims: true, volumes: ["pvc-1"] };
const problemsOf = async ({ lightsout }: OrdinaryRig, machine: string) =>
  (await lightsout.worker.runtime.attention.all()).filter(({ machines }) => machines.includes(machine));
const newest = ({ phones }: OrdinaryRig) => phones.of(onCall).findLast(({ over }) => !over);

/** Waits until the machine serves. Until it is Ready, it must be listed and its message must be open. Returns all that the list has said. */
async function followReturn(rig: OrdinaryRig): Promise<string> {
  const { box, clock } = rig;
  const said = new Set<string>();
  for (const deadline = clock.mono() + 15 * minutes; !box.isReady() && clock.mono() < deadline; await clock.sleep(tickMs)) {
    const problems = await problemsOf(rig, box.name);
    expect(problems).not.toEqual([]);
    expect(newest(rig)?.machines).toContain(box.name);
    for (const { what, why } of problems) said.add(`${what} ${why}`);
  }
  await clock.sleep(3 * minutes);
  expect(serves(box)).toBe(true);
  return [...said].join("\n");
}

test("a control plane that responds but has lost its disk is offered a repair in the first page, and the repair works", () =>
  withRig({ target: "cp-03" }, async (rig) => {
    const { box, clock, type } = rig;
    box.sickness.begin("dead-kubelet", { curedBy: "power-cycle" });
    box.sickness.begin("hung-runtime", { curedBy: "power-cycle" });
    await clock.sleep(4 * minutes);
    expect(newest(rig)?.text).toContain("its recovery will not restart it");
    expect(newest(rig)?.advice?.[0]).toMatchObject({ action: { verb: "repair", target: "cp-03" } });
    expect(JSON.parse((await type("lightsout why cp-03 --json")).out).advice[0].text).toBe("lightsout repair cp-03");
    await type("lightsout repair cp-03");
    await clock.sleep(minutes);
    await rig.phones.press(onCall, newest(rig), "Approve");
    await followReturn(rig);
  }));

test("a worker whose recovery will do nothing is offered a repair without the usual five minutes", () =>
  withRig({}, async (rig) => {
    const olderMessages = rig.phones.all.length;
    rig.box.pods.push(database);
    rig.box.sickness.begin("dead-kubelet", { curedBy: "power-cycle" });
    await rig.clock.sleep(1.5 * minutes);
    expect(rig.phones.all.slice(olderMessages), "a kubelet may only be restarting").toEqual([]);
    await rig.clock.sleep(2 * minutes);
    expect(newest(rig)?.advice?.[0]).toMatchObject({ action: { verb: "repair", target: "w-01" } });
    await rig.clock.sleep(4 * minutes);
    expect(rig.phones.all).toHaveLength(olderMessages + 1);
  }));

test.for([
  ["recover w-01", 8],
  ["recover w-01", 20],
  ["power cycle w-01 --hard", 8],
  ["power cycle w-01 --hard", 20],
] as const)("%s after %i minutes pages nobody about its own cut, and the machine stays listed", ([command, after]) =>
  withRig({ targetKeys: { trust: "ask" } }, async (rig) => {
    const { box, clock, phones, type } = rig;
    box.pods.push(database);
    box.hang();
    await clock.sleep(after * minutes);
    const pages = phones.all.length;
    await type(`lightsout ${command}`);
    expect(await followReturn(rig)).not.toContain("the power is off");
    expect(phones.all).toHaveLength(pages);
  }),
);

test.for(["w-01", "cp-03"])("%s boots after a long loss of power without another page", (target) =>
  withRig({ target }, async (rig) => {
    const { box, clock, phones } = rig;
    box.pods.push(database);
    box.feed(false);
    await clock.sleep(30 * minutes);
    const pages = phones.all.length;
    box.feed(true);
    await followReturn(rig);
    expect(phones.all).toHaveLength(pages);
    expect(phones.of(onCall).at(-1)?.text).toBe(`${target} is back in service.`);
  }),
);

test.for([
  ["no BMC", { bmc: undefined }],
  ["a silent BMC", {}],
] as const)("a machine with %s that is confirmed off before any request must stay off", ([, targetKeys]) =>
  withRig({ targetKeys }, async ({ box, clock, type }) => {
    box.feed(false);
    await clock.sleep(minutes);
    await type("lightsout cancel w-01");
    await type("lightsout attest w-01 off --reason unplugged");
    await clock.sleep(10 * minutes);
    const { advice, attention, status } = JSON.parse((await type("lightsout why w-01 --json")).out);
    expect(advice[0]).toMatchObject({ code: "leave-off", text: expect.stringContaining("attest w-01 withdraw") });
    expect(JSON.stringify([attention, status])).not.toMatch(/power (it )?on|the power is off/);
  }),
);

test("a mass failure advises for the machine that is not booting, and names it during the cooldown", () =>
  withRig({ bootMs: 5 * minutes, targetKeys: { bootTime: "10m" } }, async (rig) => {
    const { box, clock, type, world } = rig;
    const second = world.machine("w-02");
    const starts = box.did.on;
    box.hang();
    while (box.did.on === starts) await clock.sleep(tickMs);
    second.hang();
    await clock.sleep(3 * minutes);
    const [storm] = await problemsOf(rig, "w-02");
    expect(storm).toMatchObject({ kind: "storm", machines: ["w-01", "w-02"] });
    expect(storm.actions.flatMap(({ target }) => target ?? [])).toEqual(["w-02", "w-02"]);

    await clock.sleep(5 * minutes);
    expect([serves(box), second.did.on]).toEqual([true, 0]);
    expect(await problemsOf(rig, "w-02")).toMatchObject([{ kind: "storm", severity: "urgent", machines: ["w-02"] }]);
    expect(newest(rig)?.text).toMatch(/^w-02 is still down/);
    expect(newest(rig)?.advice).toMatchObject([{ is: "manual" }, { readOnly: true }, { text: "lightsout recover w-02" }]);
    await type("lightsout recover w-02");
    await followReturn({ ...rig, box: second });
  }));
