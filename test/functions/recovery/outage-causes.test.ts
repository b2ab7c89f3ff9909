import { expect, test } from "vitest";
import { setShed } from "#events";
import { controlPlanes } from "../clusters.ts";
import { startSite } from "../repair/site.ts";
import { operatorOf } from "../scaling/operator.ts";

const ofKind = async ({ rig }, kind) => (await rig.runtime.attention.all()).filter((entry) => entry.kind === kind);

test.for([
  ["answer", (box) => box.sickness.begin("dead-kubelet"), /Talos responds on 3 of them/, /kubelet certificates/],
  ["are cut off", (box) => box.isolate(), /suggests a network problem/, /switches/],
])("a storm of machines that %s names the likely cause", async ([, fail, what, hands]) => {
  const site = await startSite();
  for (const box of site.rig.world.machines()) fail(box);
  await site.pass(3);
  expect(await ofKind(site, "storm")).toMatchObject([{ what: expect.stringMatching(what), hands: expect.stringMatching(hands) }]);
});

test("a storm of machines that mostly answer names those that do not", async () => {
  const site = await startSite();
  for (const name of ["w-02", "w-03"]) site.rig.world.machine(name).sickness.begin("dead-kubelet");
  site.box.hang();
  await site.pass(3);
  const [storm] = await ofKind(site, "storm");
  expect(storm.what).toMatch(/Talos responds on 2 of them/);
  expect(storm.why).toMatch(/^No response from Talos on w-01(;|$)/);
  expect(storm.hands).toMatch(/kubelet certificates.*unresponsive machines: w-01$/);
});

const shed = (entry) => setShed(entry, { why: "UPS rack is on battery", since: "2026-01-01T00:00:00.000Z" });
const switchedOff = (entry) => ({ ...entry, want: "off" });

test.for([
  [3, "shut down for a battery", shed, { severity: "normal", what: expect.stringMatching(/Lightsout shut down .* power failure/) }],
  [1, "shut down for a battery", shed, { severity: "urgent", hands: expect.stringContaining("network") }],
  [2, "switched off by a person", switchedOff, { severity: "urgent", why: expect.stringContaining("meant to be off") }],
])("the API is down while %i of 3 control planes are %s", async ([count, , change, expected]) => {
  const site = await startSite({}, controlPlanes);
  for (const { name } of controlPlanes.slice(0, count)) await site.rig.runtime.ledger.change(name, change);
  site.rig.world.api.reachable = false;
  await site.pass(9);
  expect(await ofKind(site, "cluster")).toMatchObject([expected]);
});

test("why says that a machine that was shut down for a battery starts again by itself", async () => {
  const { box, pass, rig } = await startSite();
  await rig.runtime.ledger.change(box.name, (entry) => ({ ...shed(entry), since: new Date(rig.clock.now()).toISOString() }));
  box.press("off");
  await pass(3);
  expect((await operatorOf(rig).why(box.name)).answer).toMatch(/UPS rack is on battery.*Lightsout starts it again/);
});
