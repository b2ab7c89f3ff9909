import { expect, test } from "vitest";
import { startSite } from "../../control-plane/site.ts";
import { only } from "../../controllers.ts";

const start = () => startSite({ planes: 0, adapt: only(["recovery", "attention"]) });

test("a quarantined Node that someone else uncordons is listed until it is cordoned or released", async () => {
  const site = await start();
  const box = site.box("w-01");
  const uncordoned = async () => (await site.entriesWithoutNews()).filter(({ kind }) => kind === "uncordoned");
  box.system.unbootable = true;
  await site.ended(await site.say("power-cycle", { machine: "w-01" }));
  await site.pass(5);
  expect((await site.runtime.ledger.of("w-01")).quarantine).toBeDefined();
  expect(box.node.unschedulable).toBe(true);
  expect(await uncordoned()).toEqual([]);

  box.node.unschedulable = false;
  await site.pass(5);
  await site.restart();
  await site.pass(5);
  expect(await uncordoned()).toMatchObject([{ machines: ["w-01"], commands: ["kubectl cordon w-01", "lightsout release w-01"] }]);
  box.node.unschedulable = true;
  await site.pass(3);
  expect(await uncordoned()).toEqual([]);
  box.node.unschedulable = false;
  await site.pass(3);
  expect(await uncordoned()).toHaveLength(1);
  await site.say("hold-released", { scope: "machine", name: "w-01" });
  await site.pass(3);
  expect(await uncordoned()).toEqual([]);
});

test("a quarantine that never had a cordon is not listed as uncordoned", async () => {
  const site = await start();
  await site.runtime.ledger.change("w-01", (now) => ({
    ...now,
    quarantine: { reason: "wrong serial", run: "r", since: "2026-01-01T00:00:00Z" },
  }));
  await site.pass(5);
  expect((await site.entriesWithoutNews()).map(({ kind }) => kind)).toEqual(["quarantine"]);
});
