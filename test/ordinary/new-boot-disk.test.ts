import { expect, test } from "vitest";
import { LightsoutError } from "#events";
import { bootWithNewDisk } from "#test/functions/install/new-disk.ts";
import { methods } from "./failures.ts";
import { minutes, type OrdinaryRig, onCall, runToEnd, serves, withRig } from "./rig.ts";

const site = {
  machines: ["cp-01", "cp-02", "cp-03", "w-01"],
  skipsDrill: true,
  apps: { storage: "rook" },
} as const;

/** The site has no boot server, so the operator starts Talos from a USB stick. */
async function replaceDisk({ box, clock, world }: OrdinaryRig): Promise<void> {
  await clock.sleep(10 * minutes);
  bootWithNewDisk(world, box.name);
  await clock.sleep(3 * minutes);
  world.ports.netboot.way = () => {
    throw new LightsoutError("LO_NOT_CONFIGURED", "no boot server is configured");
  };
}

const onPhone = ({ phones }: OrdinaryRig): string =>
  phones
    .of(onCall)
    .flatMap(({ lines, over, text }) => (over ? [] : [text, ...lines]))
    .join("\n");

async function expectInstalled(rig: OrdinaryRig, command = "rebuild"): Promise<void> {
  const { box, clock, lightsout, world } = rig;
  const [startedAt, before] = [clock.mono(), { ...box.did }];
  expect(await runToEnd(rig, command, `${command} ${box.name}`)).toBe("ok");
  expect(clock.mono() - startedAt).toBeLessThan(15 * minutes);
  expect(box.did).toMatchObject({ install: 1, wipe: 0, off: before.off, on: before.on });
  await clock.sleep(5 * minutes);
  expect([serves(box), world.etcd.members.map(({ lost }) => lost), world.violations()]).toEqual([true, [false, false, false], []]);
  expect((await lightsout.status())?.problems.filter(({ severity }) => severity !== "news")).toEqual([]);
}

test.for([
  ["cp-02", "none"],
  ["w-01", "plug"],
  ["cp-02", "WoL"],
  ["w-01", "quick"],
])("the phone and install lead to the rebuild of %s, whose disk has died; power method: %s", ([target, method]) =>
  withRig({ ...site, ...methods[method], target }, async (rig) => {
    rig.box.system.unbootable = true;
    rig.box.hang();
    await rig.clock.sleep(10 * minutes);
    await replaceDisk(rig);
    await rig.clock.sleep(7 * minutes);
    expect(onPhone(rig)).toContain(`lightsout rebuild ${target}`);
    expect((await rig.type(`lightsout install ${target}`))?.out).toContain(`new boot disk: lightsout rebuild ${target}`);
    await expectInstalled(rig);
  }),
);

test("a control plane that was held for the work is installed after its release, and keeps its data disk", () =>
  withRig({ ...site, ...methods.none, target: "cp-02" }, async (rig) => {
    const { box, type } = rig;
    box.system.disks.push({ device: "/dev/nvme1n1", serial: "OSD", size: 2e12, found: ["bluestore"], system: false });
    await type('lightsout hold cp-02 --reason "new disk"');
    box.shutDown();
    await replaceDisk(rig);
    expect(await runToEnd(rig, "rebuild", "rebuild cp-02")).toMatch(/^refused.*lightsout release cp-02/s);
    await type("lightsout release cp-02");
    await expectInstalled(rig);
    expect(box.system.disks[1].found).toEqual(["bluestore"]);
  }));

test.for(["rebuild", "install"])("%s does not wait for the recovery of a machine whose Node was deleted", (command) =>
  withRig({ ...site, ...methods.none }, async (rig) => {
    rig.box.hang();
    await replaceDisk(rig);
    rig.box.node.exists = false;
    await expectInstalled(rig, command);
  }),
);

test("a mistaken install does not keep a hung machine from being recovered", () =>
  withRig(site, async (rig) => {
    rig.box.hang();
    await rig.clock.sleep(1.2 * minutes);
    expect(await runToEnd(rig, "install", "install w-01")).toMatch(/^refused/);
    await rig.clock.sleep(10 * minutes);
    expect([serves(rig.box), rig.box.did.off]).toEqual([true, 1]);
  }));

test("a machine that was unplugged and fenced for the work loses its taint", () =>
  withRig({ ...site, ...methods.none }, async (rig) => {
    rig.box.press("off");
    await rig.clock.sleep(6 * minutes);
    await rig.type("lightsout attest w-01 off --reason unplugged");
    await replaceDisk(rig);
    await rig.clock.sleep(7 * minutes);
    expect(rig.box.node.taintedAt).toBeDefined();
    expect(onPhone(rig)).toContain("lightsout rebuild w-01");
    const plan = await rig.type("lightsout rebuild w-01 --plan");
    expect(plan?.out).toContain("serial NEW");
    await expectInstalled(rig);
  }));
