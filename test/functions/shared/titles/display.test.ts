import { expect, test } from "vitest";
import { defineFunction, defineMachineEvent } from "#functions/mod.ts";
import { detailsOf } from "#functions/operator/screen/run.ts";
import { traitsById } from "#functions/shared/rules/traits.ts";
import { startSite } from "#test/functions/operator/readiness/site.ts";

async function start(options?: Parameters<typeof startSite>[0]) {
  const site = await startSite(options);
  site.box.pods.push({ name: "db-0" }, { name: "agent", daemonSet: true });
  return { ...site, out: async (command: string): Promise<string> => (await site.cli(command)).out };
}

test("a plan lists the main steps and names the pods of its drain; --guards adds the rest", async () => {
  const { box, json, out } = await start();
  expect(await out("power cycle w-1 --plan")).toMatch(
    /1\. Cordon\s+2\. Drain: evict default\/db-0\s+3\. Power off: graceful shutdown\s+4\. Power on\s+5\. Wait until Ready.*6\. Uncordon/s,
  );
  expect(await out("power cycle w-1 --plan --guards")).toContain("Find the Node: w-1");
  box.pods.push({ name: "pet", irreplaceable: "pet" });
  const [{ steps }] = (await json("power cycle w-1 --plan")).plan;
  expect(steps).toContainEqual(
    expect.objectContaining({ step: "drain", says: "evict default/db-0; cannot move default/pet, so it asks before it stops them" }),
  );
});

test("show hides the bookkeeping of a recovery, JSON keeps the stored names, and why gives the cause once", async () => {
  const { box, json, out, pass } = await start();
  box.hang();
  await pass(10);
  const shown = await out("show w-1");
  expect(shown).toMatch(/Cordon.*Power off \(forced\).*Power on.*Wait for the machine to boot.*Remove the out-of-service taint.*Uncordon/s);
  expect(shown).toContain("Wait until Ready");
  expect(shown).not.toMatch(/boot id|cleanup|unschedulable/i);
  expect(await out("show w-1 --all")).toMatch(/Record the boot ID.*pending cleanup.*Cordon: unschedulable/s);
  const stored = { step: "note its boot id", title: "Record the boot ID", bookkeeping: true };
  expect((await json("show w-1")).journal).toContainEqual(expect.objectContaining(stored));
  const why = await out("why w-1");
  expect(why).toMatch(/^w-1 stopped responding at [\d :-]+\. Power-cycled at [\d :-]+, Ready at [\d :-]+\. Down for 2m/);
  expect(why.match(/renewed its lease/g)).toHaveLength(1);
});

test("the dashboard's timeline of a recovery has the boot, and hides quick bookkeeping", async () => {
  const { box, json, pass } = await start();
  box.hang();
  await pass(10);
  const { journal, summary } = await json("show w-1");
  const { steps } = detailsOf(summary, journal, "test", traitsById([]));
  const titlesOf = (isHidden: boolean) => steps.flatMap(({ bookkeeping = false, title }) => (bookkeeping === isHidden ? title : []));
  expect(titlesOf(false)).toContain("Wait for the machine to boot");
  expect(titlesOf(true)).toContain("Record the boot ID");
});

test("observe mode says once what a recovery would do", async () => {
  const { box, out, pass } = await start({ worker: { trust: "observe" } });
  box.hang();
  await pass(10);
  const plans = (await out("why w-1")).match(/would cordon[^;]*/g);
  expect(plans).toEqual(["would cordon w-1, power-cycle it over Redfish and release default/db-0"]);
});

test("a drill of several machines shows its progress, and a declined step is named by its title", async () => {
  const { json, out, pass, running } = await start();
  const drill = async (answer: string): Promise<string> => {
    const event = { type: "drills-requested", data: { machines: ["w-1", "w-2"] }, source: "test", actor: "kim" };
    const { runs } = await running.worker.accept({ ...event, origin: "operator" });
    await pass(0.2);
    expect(await out(`approve ${runs[0]} ${answer}`)).toMatch(/step +Approve the plan/);
    await pass(0.2);
    return `${runs[0]}`;
  };
  expect(await out(`show ${await drill("--refuse")}`)).toContain("was not approved: Approve the plan: declined by");
  const run = await drill("--yes");
  const progress = /Drilling w-\d \(1 of 2\)/;
  expect(await out(`show ${run}`)).toMatch(progress);
  expect(await out("runs")).toMatch(progress);
  expect((await json(`show ${run}`)).summary.step).toMatch(/^drill w-\d: its end$/);
});

test("a site's steps keep their names and results, even with the name of a built-in step, and can have titles", async () => {
  const spec = defineFunction(
    { id: "own", apiVersion: 2, on: defineMachineEvent("ping"), titles: { fans: "Count the fans" } },
    async ({ step }) => {
      await step.read("note its boot id", () => "abc");
      await step.read("fans", () => 6);
    },
  );
  const { cli, out, pass } = await start({ own: [spec] });
  const steps = /note its boot id: abc.*Count the fans: 6/s;
  expect(await out("emit ping machine=w-1 --plan")).toMatch(steps);
  await cli("emit ping machine=w-1");
  await pass(1);
  expect(await out("show w-1")).toMatch(steps);
});

test("a structured result is shown as lines of fields, and a simple one behind its step", async () => {
  const spec = defineFunction({ id: "own", apiVersion: 2, on: defineMachineEvent("ping") }, async ({ step }) => {
    await step.read("simple", () => ({ fans: 6, ok: true }));
    await step.read("nested", () => ({ disk: { bay: 2, serial: "S1" } }));
    await step.read("long", () => Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`fan${index}`, index])));
  });
  const { cli, out, pass } = await start({ own: [spec] });
  await cli("emit ping machine=w-1");
  await pass(1);
  expect(await out("show w-1")).toMatch(/simple: fans: 6; ok: yes.*nested:\s+disk\s+bay +2\s+serial +S1.*fan19 +19\s+…/s);
  expect(await out("show w-1 --all")).toMatch(/fan29 +29/);
});

test("approve gives a guard's reason once, and lists the possible actions if the server has no list of steps", async () => {
  const { box, out, pass } = await start({ worker: { trust: "ask" } });
  box.hang();
  await pass(10);
  const shown = await out("approve w-1 --yes");
  expect(shown.match(/trust\s+is\s+ask/g), shown).toHaveLength(1);
  expect(shown).toMatch(/acts +cordon, power-off/);
});

test("why says that a guard holds a run back, instead of printing its bare name", async () => {
  const { cli, out, pass } = await start();
  await cli("freeze --reason rewiring");
  await cli("power cycle w-1");
  await pass(1);
  const shown = await out("why w-1");
  expect(shown.match(/waiting\s+for\s+the\s+guard\s+"freeze":/g), shown).toHaveLength(1);
});
