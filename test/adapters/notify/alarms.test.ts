import { describe, expect, test } from "vitest";
import { configOf } from "#test/simulate/process.ts";
import { labels, minutes, startPeople, textOf } from "./site.ts";

const yaml = "quiet: 22:00-07:00";
const machines = ["worker-1"];

test("a faulty part that its BMC has announced does not notify again", async () => {
  const { pass, phones, raise } = await startPeople();
  for (const id of ["bmc-critical/worker-1", "hardware/supply"]) {
    await raise(id, { machines, severity: "normal" });
    await pass(20);
    expect(phones.of("sam")).toHaveLength(1);
  }
});

test("one failing part notifies once, whatever reports it and in whichever order, and another part notifies again", async () => {
  const { pass, phones, raise } = await startPeople();
  const report = async (id, parts) => {
    await raise(id, { machines, parts, severity: "normal" });
    await pass(10);
    return phones.of("sam").length;
  };
  for (const id of ["sick/drive-failed/drive", "hardware/drive", "bmc-critical/worker-1"]) expect(await report(id, ["drive"])).toBe(1);
  expect(await report("hardware/fan", ["fan"])).toBe(2);
});

test("a request that Lightsout has withdrawn is not reported as unanswered", async () => {
  const { pass, phones, world } = await startPeople();
  world.machine("worker-1").pods = [{ name: "db-0", owner: "StatefulSet/db" }];
  world.machine("worker-1").isolate();
  await pass(9);
  expect(labels(phones.of("sam").at(-1))).toContain("Approve");
  world.machine("worker-1").isolate(false);
  await pass(5);
  const text = phones.of("sam").map(textOf).join("\n");
  expect(text).toMatch(/The approval request of node-lost for worker-1 .* is no longer needed/);
  expect(text).not.toContain("Nobody has answered");
});

describe("somebody is woken", () => {
  test("by a second power failure, although the first was answered and its message is still open", async () => {
    const { pass, phones, raise } = await startPeople({ yaml });
    await raise("battery");
    await phones.press("sam", phones.of("sam")[0], "I am on it");
    await raise("battery", { severity: "normal", what: "Mains is back" });
    expect(phones.of("sam")).toMatchObject([{ text: "Mains is back" }]);
    await pass(20);
    await raise("battery");
    expect(phones.of("sam")).toMatchObject([{ over: true }, { severity: "urgent" }]);
  });

  test("when a second machine becomes urgent after the first was answered", async () => {
    const { phones, raise } = await startPeople({ yaml });
    await raise("lost/1", { machines });
    await raise("lost/3", { machines: ["worker-3"], severity: "normal" });
    await phones.press("sam", phones.of("sam")[0], "I am on it");
    await raise("lost/3", { machines: ["worker-3"] });
    expect(phones.of("sam")).toMatchObject([{ machines }, { severity: "urgent", machines: ["worker-3"] }]);
  });

  test("after the first person has slept for 15 minutes, also if the matter has grown meanwhile", async () => {
    const { pass, phones, raise } = await startPeople();
    await raise("fire", { machines });
    await pass(10);
    await raise("smoke", { machines });
    await pass(4);
    expect(phones.of("kim")).toMatchObject([{ severity: "urgent" }]);
  });

  test("when Lightsout freezes itself because it may have cut the wrong machine", async () => {
    const { lose, pass, phones, process, world } = await startPeople({ yaml });
    world.machine("worker-4").pods = [{ name: "db-1", owner: "StatefulSet/db-worker-1" }];
    await lose();
    await process.submit("recovery-requested", { machine: "worker-1" }, "1");
    for (let count = 0; count < 600 && world.machine("worker-1").writes.length === 0; count += 1) await pass(1 / 60);
    world.machine("worker-2").press("off");
    await pass(22);
    for (const person of ["sam", "kim"]) expect(phones.of(person).map(textOf).join()).toContain("Lightsout has frozen everything");
  });

  test("by a machine that the message no longer named when somebody froze everything, and by no other", async () => {
    const { attention, pass, phones, raise } = await startPeople({ yaml });
    await raise("fire", { machines });
    await raise("smoke", { machines: ["worker-3"] });
    await attention.end("smoke");
    await pass(1);
    await phones.press("sam", phones.of("sam")[0], "Freeze everything");
    await pass(40);
    await raise("down/1", { machines });
    expect(phones.of("sam")).toHaveLength(1);
    await raise("down/3", { machines: ["worker-3"] });
    expect(phones.of("sam")).toMatchObject([{ over: false }, { severity: "urgent", machines: ["worker-3"] }]);
  });

  test("when a lost control plane needs hands after an answer, and not when that ends", async () => {
    const { pass, phones, raise } = await startPeople();
    await raise("control-plane/cp-1", { machines: ["cp-1"] });
    await phones.press("sam", phones.of("sam")[0], "I am on it");
    await pass(5);
    await raise("control-plane/cp-1", { machines: ["cp-1"], hands: "Read the log of its kubelet" });
    expect(phones.of("sam")).toMatchObject([{ over: true }, { severity: "urgent" }]);
    await pass(20);
    await raise("control-plane/cp-1", { machines: ["cp-1"] });
    expect(phones.of("sam")).toHaveLength(2);
  });

  test("although the clock was set back by a day", async () => {
    const { pass, phones, process, raise } = await startPeople();
    await raise("fire");
    process.setClock(-1440 * minutes);
    await pass(16);
    expect(phones.of("kim")).toMatchObject([{ severity: "urgent" }]);
  });

  test("by a lost control plane that already has a harmless entry", async () => {
    const { pass, phones, raise, world } = await startPeople({ yaml });
    await raise("dust", { machines: ["cp-1"], severity: "news" });
    world.machine("cp-1").hang();
    await pass(4.5);
    expect(phones.of("sam")).toMatchObject([{ severity: "urgent" }]);
  });

  test("when one question of a message is answered, and another machine is still urgent", async () => {
    const { lose, pass, phones, raise } = await startPeople();
    const asked = await lose();
    await raise("fire", { machines: ["worker-3"] });
    await phones.press("sam", asked, "Approve");
    await pass(16);
    expect(phones.of("kim")).toMatchObject([{ text: "There is fire" }]);
  });

  test("and reads first what is urgent, not a question that can wait", async () => {
    const { pass, phones, process, raise } = await startPeople({ yaml });
    await process.submit("rebuild-requested", { machine: "worker-1" }, "1");
    await pass(2);
    await raise("fire", { machines: ["worker-3"] });
    expect(phones.of("sam")).toMatchObject([{ text: "There is fire" }]);
  });
});

describe("nobody is woken", () => {
  test("more than twice by a problem that comes and goes, and the next person learns of it", async () => {
    const { attention, pass, phones, raise } = await startPeople();
    for (let count = 0; count < 12; count += 1) {
      await raise("battery");
      await attention.end("battery");
      await pass(1);
    }
    expect(phones.all.map(({ person }) => person)).toEqual(["sam", "sam", "kim"]);
    expect(textOf(phones.of("kim")[0])).toContain("This problem has cleared for now");
    await pass(11);
    expect(phones.all.filter(({ message }) => !message.over)).toEqual([]);
  });

  test("by a harmless problem of a machine that somebody works on", async () => {
    const { pass, phones, raise } = await startPeople({ yaml });
    await raise("fire", { machines });
    await phones.press("sam", phones.of("sam")[0], "I am on it");
    await raise("dust", { machines, severity: "normal" });
    await pass(20);
    expect(phones.all).toHaveLength(1);
  });

  test("while a thousand machines come back", async () => {
    const { phones, raise } = await startPeople();
    const storm = (length: number) => raise("storm/all", { machines: Array.from({ length }, (_, index) => `node-${1000 - index}`) });
    await storm(1000);
    await phones.press("sam", phones.of("sam")[0], "I am on it");
    for (const left of [600, 250, 40]) await storm(left);
    expect(phones.all).toHaveLength(1);
  });

  test("after a second answer within the same minute", async () => {
    const { attention, pass, phones, raise } = await startPeople();
    await raise("fire", { machines });
    await phones.press("sam", phones.of("sam")[0], "I am on it");
    await attention.raise({ id: "smoke", severity: "urgent", what: "smoke", machines, commands: [] });
    await pass(0.4);
    await phones.press("sam", phones.of("sam")[1], "I am on it");
    await pass(20);
    expect(phones.of("kim")).toEqual([]);
  });

  test("by the recovery of a control plane that a person has just approved", async () => {
    const { lose, pass, phones, world } = await startPeople();
    const asked = await lose("cp-1");
    await pass(20);
    const { length } = phones.all;
    world.machine("cp-1").host.bootMs = 5 * minutes;
    await phones.press("sam", asked, "Approve");
    await pass(15);
    expect(phones.all).toHaveLength(length);
  });

  test.for(["approved", "cancelled"])("by the news that a machine is off, after a person has %s its recovery", async (did) => {
    const { attention, pass, phones, process, world } = await startPeople();
    world.machine("cp-1").host.bootMs = 5000;
    world.machine("cp-1").press("off");
    await pass(9);
    await phones.press("sam", phones.of("sam").at(-1), "Approve");
    await pass(1);
    const { length } = phones.all;
    if (did === "approved") await phones.press("sam", phones.of("sam").at(-1), "Approve");
    else await process.submit("run-cancel-requested", { run: (await attention.all())[0]?.run }, "1");
    await pass(20);
    if (did === "cancelled") expect(phones.of("sam").map(textOf).join()).toMatch(/\b(?!Somebody)\w+ cancelled node-lost for cp-1/);
    // A cancelled recovery leaves its cordon, which can wait for the morning.
    expect(phones.all.slice(length).map(({ message }) => message.severity)).toEqual(did === "approved" ? [] : ["normal"]);
  });

  test("again by a harmless problem beside an urgent one", async () => {
    const { pass, phones, raise } = await startPeople();
    await raise("fire", { machines });
    await pass(11);
    await raise("dust", { machines, severity: "normal" });
    expect(phones.all).toHaveLength(1);
  });

  test("because the process was paused", async () => {
    const { pass, phones, process } = await startPeople();
    for (const length of [6, 6.3, 6.6]) {
      process.freeze();
      await pass(length);
      process.thaw();
      await pass(length / 4);
    }
    expect(phones.all).toEqual([]);
  });
});

test("a matter that is not urgent goes to the next person if nobody in notify.normal can be reached", async () => {
  const { pass, phones, raise } = await startPeople();
  phones.unreachable.add("sam");
  await raise("dust", { severity: "normal" });
  await pass(10);
  expect(phones.of("kim").map(({ text }) => text)).toEqual(["There is dust", "Lightsout cannot notify sam on chat"]);
});

test("a button that has just begun to cover a second question approves nothing", async () => {
  const { lose, pass, phones, raise, world } = await startPeople({ config: { machines: configOf({ machines: 25 }).machines } });
  await raise("fire", { machines: ["worker-1", "worker-8"] });
  await lose();
  world.machine("worker-8").hang();
  const shown = () => phones.of("sam").at(-1);
  for (let count = 0; count < 600 && !labels(shown())?.includes("Approve all 2"); count += 1) await pass(1 / 60);
  expect(await phones.press("sam", shown(), "Approve all 2")).toMatch(/^The message has just changed/);
  await pass(0.5);
  expect(await phones.press("sam", shown(), "Approve all 2")).toMatch(/^Approved.*\nApproved/);
});

test("the question before a rollout names its pool and its version", async () => {
  const { pass, phones, process } = await startPeople();
  await process.submit("rollout-requested", { pool: "general", version: "v1.14.0" }, "1");
  await pass(2);
  expect(phones.of("sam")[0]?.text).toContain("7 machines of the pool general to Talos v1.14.0");
});

test("every alert of a pager is resolved, also one that was replaced twice while edits failed", async () => {
  const { attention, pager, pass, phones, raise } = await startPeople({ notify: { urgent: ["oncall"], normal: ["oncall", "sam"] } });
  const { edit } = pager.chat;
  pager.chat.edit = () => Promise.reject(new Error("too many requests"));
  await raise("fire", { machines, severity: "normal" });
  await raise("fire", { machines });
  await phones.press("sam", phones.of("sam").at(-1), "I am on it");
  await raise("smoke", { machines });
  pager.chat.edit = edit;
  for (const id of ["fire", "smoke"]) await attention.end(id);
  await pass(5);
  expect(pager.of("oncall").map(({ over }) => over)).toEqual([true, true, true]);
});

test("the message about a store that was away ends, also if another worker leads afterwards", async () => {
  const { config, failing, pass, phones, process } = await startPeople();
  failing.add("list");
  await pass(10);
  failing.clear();
  await process.reload(config);
  await pass(3);
  expect(phones.of("sam")).toMatchObject([{ over: true }]);
});

test("digests go on after a clock that was a year ahead is corrected", async () => {
  const { pass, phones, process } = await startPeople({ yaml: "timezone: Asia/Shanghai", notify: { news: ["vic"] } });
  process.setClock(365 * 1440 * minutes);
  await pass(2);
  process.setClock(0);
  await pass(60);
  expect(new Date(phones.all.at(-1)?.at ?? 0).toISOString()).toContain("T01:0");
});
