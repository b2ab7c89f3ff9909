import { expect, test } from "vitest";
import { dueAs } from "#adapters/notify/audience.ts";
import { newNotice } from "#adapters/notify/notices.ts";
import { parseConfig } from "#config/load.ts";
import { notifyPolicyOf } from "#config/wire/notifier.ts";
import { startPods } from "#test/ordinary/pods.ts";
import { minutes, onCall, tickMs, withRig } from "#test/ordinary/rig.ts";
import { startPeople } from "./site.ts";

test("an automatic recovery sends one silent message with the downtimes, which a new leader does not repeat", () =>
  withRig({ skipsDrill: true }, async (rig) => {
    const { box, clock, phones } = rig;
    const pods = startPods(rig);
    await clock.sleep(minutes);
    box.hang();
    for (let ms = 0; ms < 15 * minutes && phones.all.length === 0; ms += tickMs) {
      await clock.sleep(tickMs);
      pods.reconcile();
    }
    rig.lightsout.kill();
    const next = await rig.startInstance("next");
    await clock.sleep(13 * minutes).finally(next.kill);
    const lines = [expect.stringMatching(/StatefulSet\/db was down for .* on w-02/), expect.stringMatching(/Deployment\/web was down for/)];
    const message = { text: "Lightsout recovered w-01: it was power-cycled.", lines, severity: "news", over: true, buttons: [] };
    expect(phones.all).toMatchObject([{ edits: 0, message }]);
  }));

test("machines that fail together share a message, which waits for a service that is down", () => {
  const workers = Array.from({ length: 15 }, (_, index) => `w-${String(index + 1).padStart(2, "0")}`);
  const siteKeys = { guards: { budget: { fleet: "10/24h" } } };
  return withRig({ skipsDrill: true, machines: ["cp-01", ...workers], bootMs: 30_000, siteKeys }, async ({ clock, phones, world }) => {
    phones.unreachable.add(onCall);
    for (const name of workers.slice(0, 3)) world.machine(name).hang();
    await clock.sleep(25 * minutes);
    phones.unreachable.clear();
    await clock.sleep(3 * minutes);
    const reports = phones.of(onCall).filter(({ severity }) => severity === "news");
    expect(reports.map(({ machines }) => machines.toSorted())).toEqual([workers.slice(0, 3)]);
  });
});

test("a recovery that has asked for approval ends its own message, and gets no second one", async () => {
  const { lose, pass, phones } = await startPeople();
  await phones.press("sam", await lose(), "Approve");
  await pass(20);
  expect(phones.of("sam").filter(({ text }) => text.includes("Lightsout recovered"))).toEqual([]);
  expect(phones.of("sam").map(({ text }) => text)).toContain("worker-1 is back in service.");
});

const listen = () => undefined;

test.each([
  ["a chat on the normal list, in quiet hours", { listen }, {}, 3, "news"],
  ["a chat, with an empty news list", { listen }, { news: [] }, 12, undefined],
  ["a pager on the normal list", { pages: true }, {}, 12, undefined],
  ["a pager on the news list", { pages: true }, { news: ["sam"] }, 12, undefined],
  ["a webhook on the normal list", {}, {}, 12, undefined],
  ["a webhook on the news list", {}, { news: ["sam"] }, 12, "news"],
  ["a chat without silent messages, in quiet hours", { listen, alwaysSounds: true }, {}, 3, undefined],
  ["a chat without silent messages, by day", { listen, alwaysSounds: true }, {}, 12, "news"],
])("the report of a recovery for %s", (_, chat, lists, hour, severity) => {
  const config = parseConfig('timezone: UTC\nquiet: "22:00-07:00"', { file: "test", folder: "/nowhere", env: {} });
  const policy = notifyPolicyOf({ ...config, notify: { ...config.notify, normal: ["sam"], ...lists } });
  const now = Date.UTC(2027, 0, 1, hour);
  const report = { ...newNotice("recovery", { from: "node-lost", to: ["sam"], isRecovery: true }, now), state: "over" };
  expect(dueAs(report, { name: "sam", person: "sam", chat }, { policy }, now)).toBe(severity);
});
