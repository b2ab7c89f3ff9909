import { describe, expect, onTestFinished, test } from "vitest";
import type { Chat } from "#adapters/chat/port.ts";
import { defineCommand, defineFunction, defineSchedule, type FunctionStep, z } from "#functions/mod.ts";
import { discordRig, ntfyRig, slackRig, telegramRig } from "#test/adapters/chat/rigs.ts";
import { handClock } from "#test/contracts/chat/rig.ts";
import { eventually } from "#test/eventually.ts";
import nightlyReport from "../../../deploy/functions/nightly-report.ts";
import rebootCommand from "../../../deploy/functions/reboot-command.ts";
import { startPeople, textOf } from "./site.ts";

const person = (role: string) => ({ role, addresses: { ntfy: "set" } });
const config = { people: { sam: person("admin"), kim: person("operator"), vic: person("viewer"), oncall: person("viewer") } };
const command = (name: string, options: object, handler: Parameters<typeof defineFunction>[1]) =>
  defineFunction({ id: name, apiVersion: 2, on: defineCommand(name, { role: "operator", description: "A test", ...options }) }, handler);

describe("step.notify", () => {
  /** Runs the steps at 00:06, a minute after the site has started. */
  const start = (steps: (step: FunctionStep) => Promise<void>, options: object = {}) => {
    const own = defineFunction({ id: "own", apiVersion: 2, on: defineSchedule("own", "6 0 * * *") }, ({ step }) => steps(step));
    return startPeople({ config, functions: [own], ...options });
  };

  test("sends one silent message that is never edited, and later forgets it", async () => {
    const { pass, phones, store } = await start((step) => step.notify("say", "one\ntwo \x1b[31m"));
    await pass(1.2);
    const expected = [{ text: "one", lines: ["two \ufffd[31m"], severity: "news", over: false, buttons: [] }];
    expect(phones.of("sam")).toMatchObject(expected);
    await pass(12);
    expect([phones.of("sam"), phones.of("kim"), await store.kv.list("messages")]).toMatchObject([expected, [], []]);
  });

  test("follows severity, recipients and quiet hours, and reports an unknown name", async () => {
    const steps = async (step: FunctionStep) => {
      await step.notify("a", "normal", { severity: "normal", to: ["vic", "oncall", "nobody"] });
      await step.notify("b", "urgent", { severity: "urgent" });
    };
    const { pager, pass, phones } = await start(steps, {
      yaml: 'quiet: ["23:00-00:10"]\ntimezone: UTC',
      notify: { urgent: ["sam", "oncall"] },
    });
    await pass(7);
    expect(phones.of("vic")).toMatchObject([{ text: "normal", severity: "news" }]);
    expect(pager.of("oncall")).toMatchObject([{ text: "urgent", severity: "urgent" }]);
    expect(phones.of("sam").map(textOf).sort()).toEqual([expect.stringContaining("own cannot notify nobody"), "urgent"]);
  });

  test("reports a service that is down, and delivers after a crash", async () => {
    const site = await start((step) => step.notify("say", "hello"));
    site.phones.unreachable.add("sam");
    await site.pass(13);
    expect(site.phones.of("kim").map(textOf).join()).toContain("cannot notify sam on chat");
    site.process.kill();
    site.phones.unreachable.clear();
    await site.start();
    await site.pass(3);
    expect(site.phones.of("sam").filter(({ text }) => text === "hello")).toHaveLength(1);
  });

  test("drops a flood, and says so once", async () => {
    const { pass, phones } = await start(async (step) => {
      for (let count = 0; count < 50; count += 1) await step.notify(`say ${count}`, "flood");
    });
    await pass(2);
    const { flood, other } = Object.groupBy(phones.of("sam").map(textOf), (text) => (text === "flood" ? "flood" : "other"));
    expect([flood?.length, other]).toEqual([30, [expect.stringContaining("lightsout functions pause own")]]);
  });
});

test("the nightly recipe runs once in the site's time zone, with two instances and a restart", async () => {
  // 03:00 in this zone is 00:00 UTC.
  const site = await startPeople({ config, functions: [nightlyReport], yaml: "timezone: Africa/Nairobi" });
  await Promise.all([site.start(), site.start()]);
  site.process.kill();
  await site.pass(3);
  expect(site.phones.of("sam").map(textOf)).toEqual(["Cordoned Nodes: none"]);
});

test("a schedule runs once per tick on three instances, and skips a tick that is older than catchUp", async () => {
  const ticks: string[] = [];
  const ticking = (id: string, cron: string, options = {}) =>
    defineFunction(
      { id, apiVersion: 2, on: defineSchedule(id, cron, options) },
      async ({ event }) => void ticks.push(`${id} ${event.data.at?.slice(11, 16)}`),
    );
  const late = ticking("late", "0 0 * * *", { catchUp: "2h", timezone: "Europe/Berlin" });
  const site = await startPeople({ functions: [ticking("often", "6-8 0 * * *"), ticking("missed", "0 23 * * *"), late] });
  await Promise.all([site.start(), site.start()]);
  await site.pass(5);
  expect(ticks).toEqual(["late 23:00", "often 00:06", "often 00:07", "often 00:08"]);
});

describe("a function's chat command", () => {
  test("needs its role, checks its arguments, and is listed in help", async () => {
    let runs = 0;
    const args = { count: z.coerce.number(), note: z.string().optional() };
    const functions = [
      command("echo-it", { role: "viewer", args }, async ({ event }) => JSON.stringify(event.data)),
      command("secret", { role: "admin" }, async () => void runs++),
      command("broken", {}, ({ step }) => step.notify("only a name")),
    ];
    const { write } = (await startPeople({ functions })).phones;
    expect(await write("vic", "Echo_it 3 two words")).toBe('{"count":3,"note":"two words"}');
    expect(await write("vic", "echo-it many")).toMatch(/count: .*\nNothing was done\. Usage: echo-it <count> \[note\]/);
    expect(await write("vic", "echo-it 3 --plan")).toContain("Nothing was done");
    expect(await write("vic", "help")).toContain("echo-it <count> [note]: A test");
    expect(await write({ user: "7" }, "echo-it 3")).toContain("does not know you");
    expect(await write("kim", "secret")).toContain("needs the role admin");
    expect(await write("sam", "secret now")).toContain("Nothing was done");
    expect([await write("sam", "secret", { id: "same" }), await write("sam", "secret", { id: "same" }), runs]).toEqual([
      "Done.",
      "Done.",
      1,
    ]);
    expect(await write("sam", "broken")).toMatch(/^failed: step.notify.*text is missing/);
  });

  test("reads a number or a boolean only where the schema takes no text", async () => {
    const args = { count: z.number().max(8), cold: z.boolean(), rack: z.string() };
    const functions = [command("gpus", { args }, async ({ event }) => JSON.stringify(event.data))];
    const { write } = (await startPeople({ functions })).phones;
    expect(await write("kim", "gpus 2 false 07")).toBe('{"count":2,"cold":false,"rack":"07"}');
    expect(await write("kim", "gpus 9 true 07")).toMatch(/count: .*8.*\nNothing was done/);
    expect(await write("kim", "gpus many true 07")).toMatch(/count: .*number.*\nNothing was done/);
  });

  test("of the recipe reboots a machine, and replies later, also after a crash", async () => {
    const { pass, phones, process, start, world } = await startPeople({ functions: [rebootCommand] });
    expect(await phones.write("kim", "reboot worker-99")).toMatch(/No machine/i);
    expect(await phones.write("kim", "reboot worker-1")).toContain("You will get a message with the result");
    process.kill();
    await start();
    await pass(10);
    expect(phones.of("kim").map(textOf)).toEqual(["reboot worker-1: worker-1 is back in service"]);
    expect(world.machine("worker-1").did.reboot).toBe(1);
  });

  test("that a budget refuses is reported in the site's time zone, and a function's own text keeps its times", async () => {
    const text = "due at 2027-01-01T00:00:00Z";
    const kick = command("kick", {}, async ({ step }) => {
      await step.notify("say", text);
      await step.restart("restart", "worker-1");
    });
    const functions = [{ ...kick, limit: { perMachine: ["1/6h"] } }];
    const { pass, phones } = await startPeople({ config, functions, yaml: "timezone: Africa/Nairobi" });
    await phones.write("kim", "kick");
    await pass(6);
    const localTime = /available again at \d+ \w+ \d{4}, 09:0\d\. /;
    expect(await phones.write("kim", "kick")).toMatch(localTime);
    await pass(6);
    expect(phones.of("sam").map(textOf)).toEqual(expect.arrayContaining([text, expect.stringMatching(localTime)]));
  });

  test.for(Object.entries({ ntfy: ntfyRig, telegram: telegramRig, discord: discordRig, slack: slackRig }))(
    "works on %s, where markup stays text",
    async ([, open]) => {
      const text = "<!channel> @everyone *bold* [a](b) /freeze";
      const own = command("say-it", { args: { toWhom: z.string() } }, ({ step }) => step.notify("say", text).then(() => "Said"));
      const rig = await open(handClock());
      const chat = await rig.open();
      const connected = Promise.withResolvers<unknown>();
      const received = Promise.withResolvers<void>();
      const listen: Chat["listen"] = (inbox) => {
        const passOn: typeof inbox.command = (...written) => {
          received.resolve();
          return inbox.command(...written);
        };
        const stop = chat.listen?.({ ...inbox, command: passOn, trouble: connected.resolve }) ?? expect.unreachable();
        onTestFinished(() => stop());
        return stop;
      };
      const { inRealTime, pass } = await startPeople({ chat: { ...chat, listen }, config, functions: [own] });
      await inRealTime(connected.promise);
      await inRealTime(Promise.all([rig.write("say-it all"), received.promise]));
      await pass(1);
      await inRealTime(eventually(() => expect(rig.replies()).toEqual(["Said"])));
      expect((await rig.seen()).filter((message) => message.text.includes(text))).toHaveLength(1);
    },
  );
});
