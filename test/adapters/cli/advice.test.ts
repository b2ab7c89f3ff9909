import { expect, test } from "vitest";
import { startSite } from "#test/functions/operator/readiness/site.ts";

test("during an etcd alarm, only a request to power off is told about --hard", async () => {
  const { cli, pass, world } = await startSite();
  Object.assign(world.etcd, { alarms: [{ member: world.etcd.members[0].id, alarm: "no-space" }] });
  await pass(5);
  const { out } = await cli("machines");
  expect(out).toContain("power off refused (quorum)");
  expect(out).not.toContain("--hard");
  expect((await cli("power off cp-1 --plan")).out).toContain("--hard --confirm cp-1");
});

test("machines warns that a retired machine can still run pods", async () => {
  const { cli, pass } = await startSite({ names: ["w-1"] });
  await cli("retire w-1 --reason sold");
  await pass(1);
  const { out } = await cli("machines");
  expect(out).toMatch(/w-1: out of service \(retired: sold, by .+\)\. Can still run pods; will not be recovered/);
  expect(out).not.toContain("ledger");
});

test.for(["emit %", "emit % --plan", "events --type %"])("an unknown event type gets the nearest types: %s", async (command) => {
  const { cli } = await startSite({ names: ["w-1"] });
  expect((await cli(command.replace("%", "node-lsot"))).out).toContain("Did you mean node-lost?");
  const { out } = await cli(command.replace("%", "make-coffee"));
  expect(out).toContain("docs/reference/events.md");
  expect(out).not.toContain("node-lost");
});
