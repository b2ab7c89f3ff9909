import { describe, expect, test } from "vitest";
import { longestText } from "#adapters/chat/port.ts";
import { readAudit } from "#functions/operator/audit.ts";
import { labels, minutes, startPeople, textOf } from "./site.ts";

describe("one message for one matter", () => {
  test("a lost machine asks, and the same message ends as back in service", async () => {
    const { lose, pass, phones, store, world } = await startPeople();
    const asked = await lose();
    expect(asked).toMatchObject({ severity: "urgent", url: expect.stringMatching(/^https:\/\/lightsout.example\/#\/runs\/\w+$/) });
    expect(asked?.text).toMatch(/^worker-1 stopped responding. May Lightsout power-cycle it\?/);
    expect(labels(asked)).toEqual(["Approve", "Decline", "Hold", "Freeze everything"]);
    expect(await phones.press("sam", asked, "Approve")).toBe("Approved: node-lost for worker-1.");
    await pass(0.5);
    expect(phones.of("sam")).toMatchObject([{ text: "In progress: node-lost for worker-1.", buttons: [], over: false }]);
    await pass(30);
    expect(phones.all).toHaveLength(1);
    expect(textOf(phones.of("sam")[0])).toBe("worker-1 is back in service.\nsam approved node-lost for worker-1 (Thu 00:14).");
    expect(world.machine("worker-1").did).toMatchObject({ off: 1, on: 1 });
    expect(await store.kv.list("messages")).toEqual([]);
  });

  test("after a refusal the message says that the machine is still down, and nobody is woken again", async () => {
    const { lose, pass, phones } = await startPeople();
    await phones.press("sam", await lose(), "Decline");
    await pass(40);
    expect(phones.all).toHaveLength(1);
    expect(textOf(phones.of("sam")[0])).toMatch(/^worker-1 is down[\s\S]*lightsout recover worker-1[\s\S]*\nsam declined/);
  });

  test("a recovery that fails after its approval rings again", async () => {
    const { lose, pass, phones, world } = await startPeople();
    const asked = await lose();
    world.machine("worker-1").host.bootMs = 1000 * minutes;
    await phones.press("sam", asked, "Approve");
    await pass(40);
    expect(phones.of("sam")).toMatchObject([
      { text: "A newer message replaces this.", over: true },
      { text: expect.stringContaining("quarantined"), severity: "urgent" },
    ]);
  });

  test("problems of one rack are one message with a count, but one that begins later rings by itself", async () => {
    const { pass, phones, raise } = await startPeople();
    for (const machine of ["worker-1", "worker-3", "worker-5"]) await raise(`fan/${machine}`, { machines: [machine] });
    expect(phones.of("sam")).toMatchObject([{ text: "3 machines (rack b) need attention" }]);
    await pass(10);
    await raise("fan/worker-7", { machines: ["worker-7"] });
    expect(phones.of("sam").map(({ text }) => text)).toEqual(["3 machines (rack b) need attention", "There is fan/worker-7"]);
  });

  test("a hundred unrelated problems are five messages, and each fits every service", async () => {
    const { phones, raise } = await startPeople();
    await Promise.all(Array.from({ length: 100 }, (_, index) => raise(`odd/${index}`, { what: "very \u202e\n".repeat(400) })));
    expect(phones.all).toHaveLength(5);
    for (const { message } of phones.all) expect(textOf(message).length).toBeLessThanOrEqual(longestText);
    expect(JSON.stringify(phones.all)).not.toContain("\u202e");
  });

  test("details that change each minute are edited every five, and a deleted message comes again", async () => {
    const { phones, raise } = await startPeople();
    for (let charge = 99; charge > 87; charge -= 1) await raise("battery", { why: `${charge} %` });
    expect(phones.all).toMatchObject([{ edits: 2 }]);
    for (const one of phones.all) phones.deleted.add(one);
    await raise("battery", { machines: ["cp-1"], severity: "normal" });
    expect(phones.of("sam")).toHaveLength(2);
  });
});

describe("who is told, and when", () => {
  const yaml = "quiet: 22:00-01:00";

  test("an urgent matter rings at night, and goes on to the next person after 15 minutes", async () => {
    const { attention, pass, phones, raise } = await startPeople({ yaml });
    await raise("fire");
    await pass(13);
    expect(phones.all.map(({ person }) => person)).toEqual(["sam"]);
    await pass(2);
    expect(phones.of("kim")).toMatchObject([{ severity: "urgent" }]);
    await attention.end("fire");
    await pass(1);
    expect(phones.all.map(({ message }) => [message.text, message.over])).toEqual(
      Array(2).fill(["No longer needs attention: There is fire", true]),
    );
  });

  test.for(["I am on it", "Hold", "Freeze everything", "a hold with the CLI"])("%s lets the next person sleep", async (answer) => {
    const { pass, phones, process, raise } = await startPeople();
    await raise("fire", { machines: ["worker-1"] });
    if (answer.endsWith("CLI")) await process.submit("hold-requested", { scope: "rack", name: "b", reason: "at it" }, "1");
    else await phones.press("sam", phones.of("sam")[0], answer);
    await pass(20);
    expect(phones.all).toHaveLength(1);
  });

  test("a person who cannot be reached is passed over at once, and the list says so", async () => {
    const { attention, pass, phones, raise } = await startPeople();
    phones.unreachable.add("sam");
    await raise("fire");
    await pass(1);
    expect(phones.of("kim")).toHaveLength(1);
    await pass(8);
    expect(await attention.all()).toContainEqual(expect.objectContaining({ what: "Lightsout cannot notify sam on chat" }));
    phones.unreachable.clear();
    await pass(6);
    expect(phones.of("sam").map(({ text }) => text)).toContain("There is fire");
    expect((await attention.all()).filter(({ severity }) => severity !== "news")).toHaveLength(1);
  });

  test("a pager keeps its own rotation and is repeated in time, and the team gets the buttons", async () => {
    const notify = { urgent: ["oncall", "kim"], normal: ["sam"] };
    const { pager, pass, phones, raise } = await startPeople({ notify, pager: { repeatMs: 4 * minutes } });
    await raise("fire");
    await pass(20);
    expect(pager.of("oncall")).toMatchObject([{ severity: "urgent", buttons: [] }]);
    expect(pager.all[0]?.edits).toBeGreaterThan(5);
    expect(phones.all).toMatchObject([{ person: "sam", message: { severity: "normal" } }]);
  });

  test.for([
    [yaml, "01:00"],
    ["quiet: Wed 12:00-Mon 09:00\ntimezone: Asia/Shanghai", "01:00"],
    ["quiet: 08:00-08:30\ntimezone: Asia/Shanghai", "00:30"],
  ])("with %j, a normal matter arrives at %s UTC", async ([yaml = "", time]) => {
    const { pass, phones, raise } = await startPeople({ yaml });
    await raise("dust", { severity: "normal" });
    await pass(75);
    expect(phones.all.map(({ at }) => new Date(at).toISOString().slice(11, 16))).toEqual([time]);
  });

  test("a question waits for the morning while the machine's pods run elsewhere, and rings when they no longer do", async () => {
    const { lose, pass, phones, world } = await startPeople({ yaml });
    world.machine("worker-2").pods = [{ name: "db-1", owner: "StatefulSet/db-worker-1" }];
    expect(await lose()).toBeUndefined();
    world.machine("worker-2").pods = [];
    await pass(5);
    expect(phones.of("sam")).toMatchObject([{ severity: "urgent" }]);
  });

  test("a lost control plane rings although its recovery has not asked anything", async () => {
    const { pass, phones, world } = await startPeople({ yaml });
    world.machine("cp-1").hang();
    await pass(4.5);
    expect(phones.of("sam")).toMatchObject([
      { severity: "urgent", text: "The control plane cp-1 stopped responding, and its recovery has started" },
    ]);
  });

  test("a control plane that is off is named while its recovery waits for the API, and the first command starts it", async () => {
    const { attention, pass, process, world } = await startPeople({ yaml });
    // No pod can move, so the recovery takes no fast path, and has not asked yet when the API goes away.
    world.machine("cp-1").pods = [{ name: "agent", toleratesOutOfService: true }];
    world.machine("cp-1").press("off");
    while (!(await process.worker.runtime.claims.holder("cp-1"))) await pass(0.1);
    world.api.reachable = false;
    await pass(6);
    const entry = (await attention.all()).find(({ machines }) => machines.includes("cp-1"));
    expect([entry.id, entry.severity, entry.commands[0]]).toEqual(["off/cp-1", "urgent", "lightsout power on cp-1"]);
    await process.submit("power-on-requested", { machine: "cp-1" }, "on");
    await pass(1);
    expect(world.machine("cp-1").power()).toBe("on");
  });

  test("the digest begins with three problems of machines that are down", async () => {
    const { pass, phones, raise } = await startPeople({ yaml: "timezone: Asia/Shanghai", notify: { news: ["vic"] } });
    await raise("noise");
    await raise("dust", { severity: "news", down: true });
    for (const id of ["a", "b", "c", "d"]) await raise(id, { down: true });
    await pass(55);
    expect(phones.of("vic").at(-1).lines).toEqual([
      "There is a",
      "There is b",
      "There is c",
      "Lightsout had nothing to do.",
      "There is dust",
      "If switch:a fails, etcd loses its quorum, and the Kubernetes API stops",
    ]);
  });

  test("status names a lost machine before a problem does, and only once afterwards", async () => {
    const { pass, phones, raise, world } = await startPeople();
    const linesOfStatus = async () => (await phones.write("vic", "status")).split("\n");
    await raise("noise", { severity: "normal" });
    world.machine("worker-1").hang();
    await pass(2);
    expect((await linesOfStatus()).slice(1)).toEqual(["worker-1 is lost.", "1 problem needs attention:", "There is noise"]);
    await pass(10);
    const question = expect.stringMatching(/^worker-1 stopped responding/);
    expect((await linesOfStatus()).slice(1)).toEqual(["2 problems need attention:", question, "There is noise"]);
  });

  test("news and what was done are one digest at 09:00, also after a restart", async () => {
    const { pass, phones, process, raise, start } = await startPeople({ yaml: "timezone: Asia/Shanghai", notify: { news: ["vic"] } });
    await raise("dust", { severity: "news" });
    await process.submit("power-cycle", { machine: "worker-2" }, "1");
    await pass(58);
    process.kill();
    await start();
    await pass(10);
    expect(phones.all).toMatchObject([{ person: "vic", message: { severity: "news" } }]);
    expect(textOf(phones.of("vic")[0])).toMatch(
      /^simulated since Thu 08:00: nothing needs attention.*1 × power-cycle ok: worker-2.*There is dust$/s,
    );
  });
});

describe("crashes and other workers", () => {
  test("a second worker, a reload and a crash repeat no message, and its button still works", async () => {
    const { config, lose, pass, phones, process, start } = await startPeople();
    await start();
    const asked = await lose();
    await process.reload(config);
    await pass(1);
    process.kill();
    await pass(3);
    expect(await phones.press("sam", asked, "Approve")).toMatch(/^Approved/);
    await pass(15);
    expect(phones.all.map(({ message }) => message.text)).toEqual([
      "worker-1 is back in service.",
      expect.stringContaining("only 1 of 2 instances"),
    ]);
  });

  test("a message that the store cannot record is not sent again and again", async () => {
    const { failing, pass, phones, raise } = await startPeople();
    await raise("fire");
    failing.add("put");
    await pass(25);
    failing.clear();
    await pass(5);
    expect(phones.of("kim").filter(({ text }) => text === "There is fire")).toHaveLength(1);
  });

  test("people are told when the store is away, and when it is back", async () => {
    const { failing, pass, phones } = await startPeople();
    failing.add("list");
    await pass(10);
    expect(phones.of("sam")).toMatchObject([{ severity: "urgent", text: expect.stringContaining("the store is away") }]);
    failing.clear();
    await pass(3);
    expect(phones.of("sam")[0]).toMatchObject({ text: "Lightsout works again.", over: true });
  });
});

describe("buttons", () => {
  test("of two answers at once the first counts, and a second press does nothing", async () => {
    const { lose, pass, phones, world } = await startPeople();
    const asked = await lose();
    const presses = [phones.press("kim", asked, "Decline"), phones.press("sam", asked, "Approve"), phones.press("sam", asked, "Decline")];
    const [first, ...later] = await Promise.all(presses);
    expect(first).toMatch(/^Declined/);
    for (const reply of later) expect(reply).toMatch(/Already decided|out of date/);
    await pass(10);
    expect(world.machine("worker-1").writes).toEqual([]);
  });

  test("the person's id decides: a viewer gets no buttons, and neither a viewer nor a stranger can use one", async () => {
    const { lose, phones } = await startPeople({ notify: { normal: ["vic"] } });
    const asked = await lose();
    expect(labels(phones.of("vic")[0])).toEqual(["Open the plan"]);
    expect(await phones.press("vic", asked, "Approve")).toBe("This needs the role operator, and vic has the role viewer");
    expect(await phones.press({ user: "666" }, asked, "Approve")).toMatch(/does not know you.*chat: 666/);
    for (const nonce of ["", "digest.x", "a.>", `${"0".repeat(24)}.x`])
      expect(await phones.inbox().press({ person: "sam" }, nonce)).toMatch(/out of date/);
    expect(await phones.press("kim", asked, "Approve")).toMatch(/^Approved/);
  });

  test("the button of an earlier question does not answer the next one about the same machine", async () => {
    const { lose, pass, phones, world } = await startPeople();
    const first = await lose();
    await phones.press("sam", first, "Approve");
    await pass(20);
    expect(labels(await lose())).toContain("Approve");
    expect(await phones.press("sam", first, "Approve")).toMatch(/out of date/);
    await pass(5);
    expect(world.machine("worker-1").did.off).toBe(1);
  });

  test("a button works once even if its press could not be recorded", async () => {
    const { failing, pass, phones, process, raise, settings } = await startPeople();
    await raise("fire");
    const [message] = phones.of("sam");
    failing.add("put");
    await phones.press("sam", message, "Freeze everything");
    expect(await settings.freeze()).toMatchObject({ by: "sam" });
    failing.clear();
    await process.submit("freeze-released", {}, "1");
    await pass(5);
    expect(await phones.press("sam", message, "Freeze everything")).toMatch(/already handled/);
    expect(await settings.freeze()).toBeUndefined();
  });

  test("a wipe cannot be approved from a message: its button opens the page", async () => {
    const { pass, phones, process } = await startPeople();
    const { runs } = await process.submit("rebuild-requested", { machine: "worker-1" }, "1");
    await pass(2);
    const [message] = phones.of("sam");
    expect(labels(message)).toEqual(["Open the plan", "Decline", "Hold", "Freeze everything"]);
    expect(message?.buttons[0]).toMatchObject({ url: `https://lightsout.example/#/runs/${runs[0]}` });
  });

  test("a member of a channel cannot give the second approval, and the audit log shows refused presses", async () => {
    const { pass, phones, process } = await startPeople({ config: { approvals: { fleet: "somebody-else", wipes: "anybody" } } });
    await process.submit("rollout-requested", { pool: "general", version: "v1.14.0" }, "1");
    await pass(2);
    const [message] = phones.of("sam");
    expect(await phones.press({ person: "kim", member: "Alice", user: "U1" }, message, "Approve")).toMatch(/^alice requested this/);
    for (const from of ["vic", { user: "666" }]) await phones.press(from, message, "Approve");
    expect(await phones.press("kim", message, "Approve")).toMatch(/^Approved/);
    const { entries } = await readAudit(process.worker.runtime, { door: "chat", limit: 10 });
    expect(entries.map(({ what, who }) => `${who}: ${what}`)).toEqual(["kim: approval-decided", "vic: refused", "kim/Alice (U1): refused"]);
  });
});

describe("commands", () => {
  test("a viewer reads, and cannot order", async () => {
    const { lose, phones } = await startPeople();
    await lose();
    expect(await phones.write("vic", "Status")).toMatch(
      /^simulated: 9 Ready, 1 lost.\n1 problem needs attention:\nworker-1 stopped responding/,
    );
    expect(await phones.write("vic", "machines control")).toBe("cp-1, cp-2, cp-3 are Ready.");
    expect(await phones.write("vic", "lightsout why worker-1")).toContain("May Lightsout power-cycle it?");
    expect(await phones.write("vic", "runs worker-1")).toContain("node-lost for worker-1, asking");
    expect(await phones.write("vic", "constructor")).toContain("wake <machine> [2h]");
    for (const order of ["freeze", "hold cp-1", "release cp-1", "wake cp-1", "sleep cp-1"])
      expect(await phones.write("vic", order)).toMatch(/^This needs the role operator/);
    expect(await phones.write({ user: "666" }, "status")).toMatch(/^Lightsout does not know you/);
  });

  test("hold and release work, and a release that is delivered again leaves a newer hold", async () => {
    const { clock, phones, settings } = await startPeople();
    expect(await phones.write("kim", "hold worker-1 2h new fan")).toBe("worker-1 is held for 2h, until Thu 02:05.");
    expect(await phones.write("sam", "hold worker-1 1m")).toBe("worker-1 is already held by kim: new fan");
    expect(await phones.write("kim", "release worker-1", { id: "a" })).toMatch(/^worker-1 is released/);
    await phones.write({ person: "kim", member: "Ann", user: "U2" }, "hold worker-1");
    await phones.write("kim", "release worker-1", { id: "a" });
    expect(await settings.holds(clock.now())).toMatchObject([{ by: "kim/Ann (U2)" }]);
  });

  test("orders that are late, unclear or refused say so, and change nothing", async () => {
    const { clock, phones, settings } = await startPeople();
    expect(await phones.write("sam", "freeze", { ageMs: 10 * minutes })).toContain("arrived too late");
    for (const text of ["hold", "hold cp-1 cp-2", "hold cp-1 2 hours", "freeze —plan", "sleep cp-1 cp-2"])
      expect(await phones.write("sam", text)).toMatch(/^Nothing was done\. Usage: /);
    expect(await phones.write("sam", "lightsout approve pve1 --confirm pve1")).toMatch(/^Nothing was done.*dashboard/);
    expect(await phones.write("sam", "hold wroker-1")).toContain("worker-1");
    expect(await phones.write("sam", "sleep cp-1")).toMatch(/^sleep of cp-1, finished: refused/);
    expect([await settings.freeze(), await settings.holds(clock.now())]).toEqual([undefined, []]);
  });
});

test("no message has a value of a machine configuration, not even for an admin", async () => {
  const { phones, raise } = await startPeople();
  await raise("drift", { what: 'machine.sysctls.a: declared "1", running "2"' });
  expect(textOf(phones.of("sam")[0])).toContain("machine.sysctls.a: declared (hidden), running (hidden)");
});
