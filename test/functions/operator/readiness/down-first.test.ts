import { expect, test } from "vitest";
import { nodeLost } from "#events";
import { own, ping } from "../../monitoring/supervision/site.ts";
import { startSite } from "./site.ts";

const names = ["w-1", "w-2", "w-3", "w-4"];

test("failing functions share one problem, and never hide a machine that is down, also during a freeze", async () => {
  const failing = ["one", "two"].map((id) => own(id, ping, () => Promise.reject(new Error(`${id} is broken`))));
  const { box, cli, json, pass, running, status } = await startSite({ names, own: failing });
  await running.worker.accept({ type: "ping", data: { machine: "w-2" }, source: "test", origin: "external" });
  await cli("freeze --reason cabling");
  await pass(1);
  expect((await status()).problems).toMatchObject([{ id: "function-error", what: expect.stringContaining("2 functions failed") }]);

  box.isolate();
  await pass(1.5);
  expect((await status()).summary).toMatch(/^Not healthy: w-1\. 2 functions failed/);
  await pass(3.5);
  const { problems, summary } = await status();
  expect(problems.map(({ down, kind }) => [kind, down])).toEqual([
    ["freeze", true],
    ["function-error", undefined],
  ]);
  expect(summary).toMatch(/^w-1 is down, and .* has frozen everything: cabling/);

  box.isolate(false);
  await pass(2);
  expect((await json("why w-1")).runs[0]).toMatchObject({
    says: "w-1 needed no recovery: Node w-1 is Ready: there is nothing to recover",
    summary: { outcome: { code: "needless" } },
  });
});

test("a machine that comes back within its grace period is not said to have been recovered", async () => {
  const { box, json, pass } = await startSite({ names });
  box.isolate();
  await pass(1.2);
  box.isolate(false);
  await pass(2);
  expect((await json("why w-1")).runs[0].says).toBe("w-1 needed no recovery: it came back by itself");
});

test("a replacement of the recovery that leaves its machine down is urgent, and has recovered nothing", async () => {
  const ticket = own("node-lost", nodeLost, ({ step }) => step.endsAs(undefined, "a ticket was filed"));
  const { box, json, pass, phones, status } = await startSite({ names, own: [ticket], notifies: ["kim"] });
  box.hang();
  await pass(3);
  expect((await status()).problems[0]).toMatchObject({
    kind: "lost",
    severity: "urgent",
    what: expect.stringContaining("w-1 is not responding, and your function node-lost, which replaces the built-in recovery, has ended"),
  });
  expect((await json("why w-1")).runs[0].says).toBe("node-lost for w-1 has finished: a ticket was filed");
  expect(JSON.stringify(phones.all)).not.toContain("Lightsout recovered");
});

test("the headline names an approval request without quoting it", async () => {
  const { box, cli, pass } = await startSite({ names, ofSite: { trust: "ask" } });
  box.hang();
  await pass(8);
  expect((await cli("status --check")).out).toMatch(
    /^PROBLEM: Not healthy: w-1\. node-lost for w-1 is waiting for approval \(run \w+\)\. 3 serving machines are not protected by automatic recovery$/,
  );
});

test("a subscriber sees that a false report of a loss has changed nothing", async () => {
  const { cli, pass } = await startSite({ names });
  await cli("emit node-lost machine=w-1");
  await pass(3);
  expect((await cli("events --type run-finished --json")).out).toMatch(/"code": ?"needless",\s*"result": ?"its Node is Ready/);
  expect((await cli("emit power-cycle-requested machine=w-1")).out).toContain("Did you mean power-cycle?");
});
