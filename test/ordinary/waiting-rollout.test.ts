import { expect, test } from "vitest";
import { minutes, onCall, withRig } from "./rig.ts";

const command = "lightsout upgrade --all --to v1.13.10";
const warning = "BLUESTORE_SLOW_OP_ALERT";
const site = {
  machines: ["cp-01", "cp-02", "cp-03", "w-01"],
  skipsDrill: true,
  story: process.env.STORY ? console.log : undefined,
} as const;

const phoneOf = ({ phones }) =>
  phones
    .of(onCall)
    .flatMap((message) => (message.over ? [] : [message.text, ...message.lines]))
    .join("\n");

async function request({ clock, lightsout, type }) {
  await type(command);
  await clock.sleep(minutes);
  return (await lightsout.worker.runs.open()).find((one) => one.function === "rollout").run;
}

test("a Ceph warning is in the plan and the request, and on the phone and in `show` until it ends", () =>
  withRig({ ...site, apps: { storage: "rook" } }, async (rig) => {
    const { apps, box, clock, type } = rig;
    rig.begin();
    apps.state.cephWarnings = [warning];
    await clock.sleep(minutes);
    expect((await type(`${command} --plan`)).out).toContain(warning);
    const run = await request(rig);
    expect(phoneOf(rig)).toContain(warning);
    await type(`lightsout approve ${run} --yes`);
    await clock.sleep(3 * minutes);
    expect(phoneOf(rig)).toMatch(new RegExp(`In progress.*Delayed: .*${warning}`, "s"));
    expect((await type(`lightsout show ${run}`)).out).toContain(warning);
    await clock.sleep(17 * minutes);
    expect(phoneOf(rig)).toMatch(new RegExp(`is waiting: .*${warning}`));
    apps.state.cephWarnings = [];
    await clock.sleep(8 * minutes);
    expect(box.did.upgrade).toBe(1);
    expect(phoneOf(rig)).not.toContain(warning);
  }));

test("the plan names a guard that blocks the first machine, and a wait for Jobs names the Jobs", () =>
  withRig({ ...site, siteKeys: { upgrade: { waitForJobs: "6h" } } }, async (rig) => {
    const { box, clock, type } = rig;
    rig.begin();
    box.pods.push({ name: "train-0", owner: "Job/train" });
    expect((await type(`${command} --plan`)).out).not.toContain("cannot start");
    await type('lightsout freeze --reason "audit"');
    expect((await type(`${command} --plan`)).out).toMatch(/w-01 cannot start yet: frozen by .*audit/);
    await type("lightsout unfreeze");
    const run = await request(rig);
    expect(phoneOf(rig)).toContain("waits up to 6h for its Jobs");
    await type(`lightsout approve ${run} --yes`);
    await clock.sleep(70 * minutes);
    const reason = "w-01: waiting up to 6h for running Jobs: default/train-0";
    expect(phoneOf(rig)).toContain(reason);
    expect(rig.phones.of(onCall)).toHaveLength(1);
    expect((await type(`lightsout show ${run}`)).out).toContain(reason);
  }));

test("a Kubernetes upgrade says on the phone and in `show` that it waits for quiet hours, and then for a freeze", () =>
  withRig({ ...site, siteKeys: { quiet: "00:05-00:12" } }, async (rig) => {
    const { clock, lightsout, type } = rig;
    await type("lightsout kubernetes-upgrade --to v1.36.4");
    await clock.sleep(4 * minutes);
    const [{ run }] = await lightsout.worker.runs.open();
    await type(`lightsout approve ${run} --yes`);
    await clock.sleep(3 * minutes);
    expect(phoneOf(rig)).toMatch(/Delayed: .*quiet hours/);
    await type('lightsout freeze --reason "audit"');
    await clock.sleep(9 * minutes);
    expect(phoneOf(rig)).toMatch(/Delayed: cp-01: .*audit/);
    expect((await type(`lightsout show ${run}`)).out).toMatch(/cp-01: .*audit/);
  }));
