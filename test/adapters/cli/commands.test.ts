import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nkeys } from "@nats-io/transport-node";
import { describe, expect, it } from "vitest";
import { planLines } from "#adapters/cli/commands/approve.ts";
import { tokenDigest } from "#adapters/http/token.ts";
import type { AttentionEntry } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { parkedFact } from "#test/adapters/http/operator.ts";
import { createRig } from "./rig.ts";

const asked = {
  is: "asked",
  step: "agree",
  nonce: "nonce-1",
  digest: "digest-1",
  ask: "Cycle r740-01?",
  plan: {},
  from: "operators",
} as const;

describe("what is sent", () => {
  it.each<[string, string, unknown]>([
    ["power on r740-01", "power-on-requested", { machine: "r740-01" }],
    ["power off r740-01 --hard --reason=smoke", "power-off-requested", { machine: "r740-01", hard: true, reason: "smoke" }],
    ["power cycle r740-01 --confirm r740-01", "power-cycle", { machine: "r740-01", confirm: "r740-01" }],
    ["emit node-lost machine=r740-01 round:=2", "node-lost", { machine: "r740-01", round: 2 }],
    [
      'emit power-cycle --data {"machine":"r740-01"} hard=true reason=a=b',
      "power-cycle",
      { machine: "r740-01", hard: true, reason: "a=b" },
    ],
    ["hold r740-01 --reason disks", "hold-requested", { scope: "machine", name: "r740-01", reason: "disks" }],
    ["hold pool gpu --reason disks", "hold-requested", { scope: "pool", name: "gpu", reason: "disks" }],
    ["release pool gpu", "hold-released", { scope: "pool", name: "gpu" }],
    ["release r740-01", "hold-released", { scope: "machine", name: "r740-01" }],
    ["retire r740-01", "node-retired", { machine: "r740-01", reason: "retired" }],
    ["retire r740-01 --reason sold", "node-retired", { machine: "r740-01", reason: "retired: sold" }],
    ["freeze", "freeze-requested", { reason: "no reason given" }],
    ["freeze --reason storm", "freeze-requested", { reason: "storm" }],
    ["unfreeze --reason over", "freeze-released", { reason: "over" }],
    ["trust r740-01 auto", "trust-changed", { scope: "machine", name: "r740-01", trust: "auto" }],
    ["trust pool gpu ask", "trust-changed", { scope: "pool", name: "gpu", trust: "ask" }],
    ["cancel par --reason late", "run-cancel-requested", { run: "parked-1", reason: "late" }],
    ["resume parked did-not-happen", "run-resume-requested", { run: "parked-1", step: "power off", word: "did-not-happen" }],
    ["recover r740-01 --reason switch", "recovery-requested", { machine: "r740-01", reason: "switch" }],
    ["recover r740-01 r740-02", "recoveries-requested", { machines: ["r740-01", "r740-02"] }],
    ["recover --all", "recovery-requested", { machine: "r740-01" }],
    ["dead replay 7", "node-lost", { machine: "r740-01" }],
  ])("%s sends %s", async (line, type, data) => {
    const { run, operator } = await createRig();
    operator.begin("parked-1", { status: "parked" });
    operator.write("parked-1", parkedFact());
    expect(await run(...line.split(" "))).toMatchObject({ exit: 0, err: "" });
    expect(operator.accepted).toMatchObject([{ type, data, origin: "operator", actor: "local" }]);
    expect(operator.accepted[0]?.data).toEqual(data);
  });

  it("a hold shows when it ends", async () => {
    const { run, operator } = await createRig();
    expect((await run("hold", "rack", "a", "--reason", "cables", "--for", "2h")).out).toMatch(/^Held: rack a, until \d{4}-/);
    expect((await run("hold", "rack", "a", "--reason", "cables")).out).toBe(
      "Held: rack a, until it is released (lightsout release rack a)",
    );
    expect(operator.accepted[0]?.data).toMatchObject({ until: expect.any(String) });
  });

  it("recover without machines sends nothing: it shows the lost machines, what they share, and how to recover them", async () => {
    const { run, operator } = await createRig();
    const { exit, out } = await run("recover");
    expect(exit).toBe(0);
    expect(out).toContain("Automatic recovery is paused: too many machines of the fleet failed at the same time");
    expect(out).toContain("1 of 10 machines that should be on are down\n  1 of them share switch:a (5 machines in total)");
    expect(out).toContain("To recover one anyway: lightsout recover r740-01");
    expect(operator.accepted).toEqual([]);
    expect(await run("recover", "--all", "r740-01")).toMatchObject({ exit: 2, err: expect.stringContaining("cannot be used together") });
  });

  it("cancel says that the run leaves its machine off, and how to switch it on", async () => {
    const { run, operator } = await createRig();
    operator.begin("parked-1", { status: "running" });
    const off = { step: "off", attempt: 1, machine: "r740-01", verb: "force-off", settleMs: 90_000, before: "on", verdicts: [] } as const;
    operator.write("parked-1", { is: "intent", ...off });
    expect((await run("cancel", "parked-1")).out).toContain("r740-01 off, and it stays off. To power it on: lightsout power on r740-01");
    operator.write("parked-1", { is: "intent", ...off, step: "on", verb: "power-on" });
    expect((await run("cancel", "parked-1")).out).not.toContain("stays off");
    operator.write("parked-1", { is: "intent", ...off, step: "off again" });
    operator.write("parked-1", { is: "interrupted", cause: "restored", reason: "the store was restored", position: 1 });
    expect((await run("cancel", "parked-1")).out).not.toContain("stays off");
  });

  it("identify starts and stops the light", async () => {
    const { run, operator } = await createRig();
    expect(await run("identify", "r740-01", "--for", "2m")).toMatchObject({
      exit: 0,
      out: "The light of r740-01 blinks for 2m; stop it with: lightsout identify r740-01 --off",
    });
    expect((await run("identify", "r740-01", "--off")).out).toBe("The light of r740-01 is off");
    expect(operator.lit.map(({ seconds }) => seconds)).toEqual([120, 0]);
    expect(await run("identify", "r740-01", "--for", "5m")).toMatchObject({ exit: 1, err: expect.stringContaining("longer than 4m") });
  });

  it("attest shows whether the statement counts", async () => {
    const { run, operator } = await createRig();
    const attest = ["attest", "r740-01", "off", "--reason", "its cord is pulled"];
    expect(await run(...attest)).toMatchObject({
      exit: 0,
      out: expect.stringMatching(/^r740-01 is treated as off until .*\. Keep it powered off/),
    });
    operator.set({ word: { counts: false, power: "On" } });
    expect(await run(...attest)).toMatchObject({
      exit: 1,
      out: "Your confirmation has no effect: r740-01 shows signs of life. Check it with: lightsout why r740-01",
    });
  });

  it("trust without a level shows what is in force, and setting more than is in force says why", async () => {
    const { run, operator } = await createRig();
    expect(await run("trust", "r740-01")).toMatchObject({ exit: 0, out: "r740-01: ask" });
    expect((await run("trust", "r740-01", "ask")).out).toBe("machine r740-01: ask");
    const { why } = operator;
    const trustWhy = "it has not passed a drill: lightsout drill r740-01";
    operator.why = async (machine) => ({ ...(await why(machine)), trust: "auto", trustInForce: "ask", trustWhy });
    const less = `ask: auto is set, but ${trustWhy}`;
    expect((await run("trust", "r740-01")).out).toBe(`r740-01: ${less}`);
    expect((await run("trust", "r740-01", "auto")).out).toBe(`machine r740-01: auto\nThe effective level is ${less}`);
    const lowered = operator.why;
    const eviction = { afterMs: 30_000, text: "stateless pods are evicted after 30s of silence" };
    operator.why = async (machine) => ({ ...(await lowered(machine)), eviction });
    expect((await run("trust", "r740-01", "auto")).out).toContain(`\nEarly eviction needs no drill: ${eviction.text}`);
    expect(JSON.parse((await run("trust", "r740-01", "--json")).out)).toEqual({
      machine: "r740-01",
      trust: "auto",
      trustInForce: "ask",
      trustWhy,
    });
    expect(await run("trust", "r750")).toMatchObject({ exit: 1, err: expect.stringContaining("Did you mean r740-01?") });
  });

  it("a second event with the same id is ignored", async () => {
    const { run } = await createRig();
    const emit = ["emit", "node-lost", "machine=r740-01", "--id", "once"];
    expect((await run(...emit)).out).toMatch(/^Accepted: node-lost \(event once\)\nNo function handles/);
    expect((await run(...emit)).out).toMatch(/^Already known: node-lost/);
  });

  it("shows at once what an order waits for, with the command that ends the wait", async () => {
    const { operator, run } = await createRig();
    const { accept } = operator;
    const wait = "r740-01 is busy with upgrade (run u1). To cancel that run: lightsout cancel u1";
    operator.accept = async (incoming) => ({ ...(await accept(incoming)), waits: [wait] });
    expect(await run("power", "cycle", "r740-01")).toMatchObject({ exit: 0, out: expect.stringContaining(`Waiting: ${wait}`) });
  });

  it.each(["emit node-lost machine=r740-01 --plan", "power cycle r740-01 --plan"])("%s shows the plan and sends nothing", async (line) => {
    const { run, operator } = await createRig();
    const { exit, out } = await run(...line.split(" "));
    expect([exit, out.split("\n")]).toEqual([
      1,
      ["It would stop: trust requires approval: trust is ask", "power-cycle would:", "  1. power off: cuts the power"],
    ]);
    expect([operator.accepted.length, operator.planned.length]).toEqual([0, 1]);
    const steps = [{ step: "power off", what: "cuts the power" }];
    operator.plan = async () => [{ function: "power-cycle", steps }];
    expect(await run(...line.split(" "))).toMatchObject({ exit: 0, out: expect.stringContaining("It would complete.") });
    operator.plan = async () => [
      { function: "power-cycle", steps },
      { function: "other", steps, stops: "held" },
    ];
    expect((await run(...line.split(" "))).exit).toBe(1);
  });

  it("a plan shortens long data, but no sentence or question", async () => {
    const { run, operator } = await createRig();
    const long = "its schematic is replaced; ".repeat(10);
    const steps = [
      { step: "changes", what: "reads", found: {}, says: `${long}it may lose iscsi-tools` },
      { step: "approval", what: `asks operator: ${long}it may lose drbd?` },
      { step: "data", what: "reads", found: { text: `${long}last-word` } },
    ];
    operator.plan = async () => [{ function: "upgrade", steps }];
    const { out } = await run("upgrade", "r740-01", "--plan");
    expect(["iscsi-tools", "drbd?", "last-word"].map((word) => out.includes(word))).toEqual([true, true, false]);
  });

  it.each([
    [["hold-requested", "scope=pool", "name=gpu", "reason=disks"]],
    [["freeze-released"]],
    [["trust-changed", "scope=pool", "name=gpu", "trust=auto"]],
  ])("emit %s takes effect at once, although no function listens", async (event) => {
    const { run, operator } = await createRig();
    expect((await run("emit", ...event)).out).toMatch(/\nIt took effect at once$/);
    expect(await run("emit", ...event, "--wait")).toMatchObject({ exit: 0 });
    operator.plan = async () => [];
    expect(await run("emit", ...event, "--plan")).toEqual({
      exit: 0,
      err: "",
      out: "It would take effect at once, without starting a run",
    });
    expect(await run("emit", "node-lost", "machine=r740-01", "--plan")).toMatchObject({ exit: 1 });
  });

  const storm = { reason: "storm", by: "me", since: "2026-01-01T00:00:00Z" };

  it("a second freeze shows who made the first one, and unfreeze says so if nothing was frozen", async () => {
    const { run, operator } = await createRig();
    expect((await run("freeze")).out).toBe("Frozen: Lightsout will not change any machine until you run `lightsout unfreeze`");
    expect(await run("unfreeze")).toMatchObject({ exit: 0, out: "Lightsout was not frozen. Nothing changed" });
    operator.set({ frozen: storm });
    expect((await run("freeze")).out).toContain("\nIt was already frozen by me since 2026-01-01 00:00:00: storm");
    const { accept } = operator;
    operator.accept = async (incoming) => {
      operator.set({ frozen: undefined });
      return accept(incoming);
    };
    expect(await run("unfreeze")).toMatchObject({ exit: 0, out: "Unfrozen: actions are allowed again" });
  });

  it("freeze works even if the previous freeze cannot be read", async () => {
    const { run, operator } = await createRig();
    const { frozen } = operator;
    let asked = 0;
    operator.frozen = () => (asked++ === 0 ? Promise.reject(new Error("no")) : frozen());
    expect(await run("freeze")).toMatchObject({
      exit: 0,
      out: "Frozen: Lightsout will not change any machine until you run `lightsout unfreeze`",
    });
    expect(operator.accepted).toHaveLength(1);
  });

  it("release shows what it released, and says so if nothing was held", async () => {
    const { run, operator } = await createRig();
    expect((await run("release", "pool", "gpu")).out).toBe("pool gpu was not held: there is nothing to release");
    operator.holds = async () => [{ scope: "pool", name: "gpu", reason: "disks", by: "me", since: "2026-01-01T00:00:00.000Z" }];
    expect((await run("release", "pool", "gpu")).out).toBe("Released: pool gpu (hold: disks (me))");
    expect((await run("release", "rack", "a")).out).toBe("rack a was not held: there is nothing to release");
    operator.set({ held: { own: ["quarantine: doubt"], others: ["held by me (pool gpu): disks"] } });
    expect((await run("release", "r740-01")).out).toBe(
      "Released: machine r740-01 (quarantine: doubt)\nStill in force: held by me (pool gpu): disks",
    );
  });

  it("release says so if nothing holds the machine", async () => {
    const { run, operator } = await createRig();
    operator.set({ held: { own: [], others: [] } });
    expect((await run("release", "r740-01")).out).toBe("machine r740-01 was not held: there is nothing to release");
  });

  it("machines first shows the current freeze", async () => {
    const { run, operator } = await createRig();
    expect(JSON.parse((await run("machines", "--json")).out)).toMatchObject({ frozen: null, machines: [{ name: "r740-01" }] });
    operator.set({ frozen: { reason: "the file ./STOP is there", by: "STOP file", since: "" } });
    expect((await run("machines")).out).toMatch(/^FROZEN by STOP file: the file \.\/STOP is there\nMACHINE/);
    expect(JSON.parse((await run("machines", "--json")).out).frozen).toMatchObject({ by: "STOP file" });
  });

  it("unfreeze fails while there is a STOP file", async () => {
    const { run, operator } = await createRig();
    operator.set({ frozen: { reason: "STOP file", by: "./STOP", since: "2026-01-01T00:00:00Z" } });
    expect(await run("unfreeze")).toMatchObject({ exit: 1, out: "Still frozen by ./STOP since 2026-01-01 00:00:00: STOP file" });
  });
});

describe("what is shown", () => {
  it("machines, questions, why, dead letters and runs", async () => {
    const { run, operator } = await createRig();
    operator.begin("0123456789abcdef01234567", { status: "asking", step: "agree", reason: "Cycle r740-01?" });
    operator.ask({ run: "0123456789abcdef01234567" });
    const shown = async (command: string) => (await run(command, ...(command === "why" ? ["r740-01"] : []))).out;
    expect(await shown("machines")).toMatchInlineSnapshot(`
      "MACHINE  READY  BMC      POWER  IDENTITY  OFF?  DRILL  TRUST
      r740-01  Ready  redfish  on     ✔ 3/3     ✔     never  ask
      (OFF? is ✔ if a power-off can be confirmed, which fencing requires)"
    `);
    expect(await shown("questions")).toMatchInlineSnapshot(`
      "RUN           FUNCTION     MACHINE  ASKS            WHOM       UNTIL
      0123456789ab  power-cycle  r740-01  Cycle r740-01?  operators  2026-01-02 00:00:00"
    `);
    expect(await shown("why")).toMatchInlineSnapshot(`
      "r740-01 is held.

        hold         held by me (pool gpu): disks
        desired      on
        trust        ask
        drill        never passed"
    `);
    expect(await shown("dead")).toMatchInlineSnapshot(`
      "SEQ  AT                   EVENT      REASON
      7    2026-01-01 00:00:00  node-lost  no such machine
      There are older ones; see them with --before 7"
    `);
    expect(await shown("runs")).toMatchInlineSnapshot(`
      "RUN           FUNCTION     FOR      STATUS  STEP   SINCE                RESULT
      0123456789ab  power-cycle  r740-01  asking  agree  2026-01-01 00:00:00  Cycle r740-01?"
    `);
  });

  it("attention shows what needs a person with what to type; machines counts it, and why begins with it", async () => {
    const { run, operator } = await createRig({
      hooks: { clock: createFakeTime().clock({ wallOffsetMs: 86_400_000 }) },
    });
    operator.now = createFakeTime().clock().now;
    expect((await run("attention")).out).toBe("Nothing needs attention");
    const off: AttentionEntry = {
      id: "off/rack a",
      severity: "urgent",
      what: "2 machines (rack a) are off, and nobody requested it",
      machines: ["r740-01", "r740-02"],
      commands: ["lightsout power on r740-01"],
      since: "2025-12-31T23:48:00.000Z",
    };
    const hold = { id: "hold/pool/gpu", severity: "normal", what: "alice holds pool gpu: disks", machines: [], commands: [] } as const;
    const news = { ...hold, id: "news", severity: "news" } as const;
    operator.set({ attention: [off, { ...hold, why: "It keeps 1 run waiting", since: off.since }, { ...news, since: off.since }] });
    expect((await run("attention")).out).toMatchInlineSnapshot(`
      "urgent  2 machines (rack a) are off, and nobody requested it (for 12m)
              r740-01, r740-02
              lightsout power on r740-01
      normal  alice holds pool gpu: disks (for 12m)
              It keeps 1 run waiting
      news    alice holds pool gpu: disks (for 12m)"
    `);
    expect(JSON.parse((await run("attention", "--json")).out)).toMatchObject({ attention: [off, { id: "hold/pool/gpu" }, { id: "news" }] });
    expect((await run("machines")).out).toMatch(/^2 items need attention: lightsout attention\nMACHINE/);
    expect((await run("why", "r740-01")).out).toMatch(/^urgent {2}2 machines \(rack a\) are off/);
  });

  it("a Ready machine that Lightsout has cordoned is shown as cordoned, with the command that ends it", async () => {
    const { run, operator } = await createRig();
    const { machines } = operator;
    operator.machines = async () => {
      const all = await machines();
      return {
        ...all,
        machines: all.machines.map((row) => ({
          ...row,
          status: { state: "marked", states: ["marked", "cordoned", "ready"], power: "on", node: "ready", left: ["cordon"] },
          left: ["cordon of run r: kubectl uncordon talos-r740-01"],
        })),
      };
    };
    const { out } = await run("machines");
    expect(out).toContain("r740-01  Ready, cordoned");
    expect(out).toContain("r740-01: pending cleanup: cordon of run r: kubectl uncordon talos-r740-01");
  });

  it("an empty inventory shows no machines", async () => {
    const { run, operator } = await createRig();
    operator.machines = async () => ({ machines: [], more: false, now: "2026-01-01T00:00:00Z", readAt: "2026-01-01T00:00:00Z" });
    expect((await run("machines", "cp-01", "--rack", "a")).out).toContain("No machine matches");
    expect((await run("machines")).out).toContain("The inventory is empty");
  });

  it("a parked run is shown with what to do about it", async () => {
    const { run, operator } = await createRig();
    operator.begin("run-1", { status: "parked", step: "power off" });
    operator.write("run-1", { is: "done", step: "look" }, parkedFact());
    expect((await run("show", "run")).out).toMatchInlineSnapshot(`
      "power-cycle for r740-01: accepted
        run    run-1  power-cycle for r740-01: parked at "power off"

      00:00:00  done  look
      00:00:01  parked  power off: the BMC is silent

      The run is paused at "power off": the BMC is silent
        To undo manually: look
      Check the machine, then report what happened: lightsout resume run-1 happened|did-not-happen|abandon"
    `);
  });

  it("why names the act before which the guards were asked", async () => {
    const { run, operator } = await createRig();
    operator.begin("run-1", { status: "finished", reason: "ok" });
    const [summary] = await Array.fromAsync(operator.runs());
    if (!summary) throw new Error("there is a run");
    const verdicts = [{ guard: "storm", says: "allow", reason: "1 of 7 lost" }] as const;
    const { why } = operator;
    operator.why = async (machine) => ({
      ...(await why(machine)),
      holds: [],
      runs: [
        { summary, verdicts, act: { step: "power off", verb: "force-off", at: "2026-01-01T00:01:02.345Z" } },
        { summary, verdicts, act: { step: "power off", at: "2025-12-31T00:01:02Z" }, ended: "refused: no" },
        { summary, verdicts },
        { summary, verdicts: [], ended: "ok" },
      ],
    });
    expect((await run("why", "r740-01")).out).not.toMatch(/guard|storm/);
    expect((await run("why", "r740-01", "--all")).out).toMatchInlineSnapshot(`
      "r740-01 is held.

        2026-01-01 00:00:00  power-cycle for r740-01: ok
            guards before "force-off" at 2026-01-01 00:01:02:
            storm allows: 1 of 7 lost
            lightsout show run-1

        2026-01-01 00:00:00  power-cycle for r740-01: ok
            guards before "power off" at 2025-12-31 00:01:02:
            storm allows: 1 of 7 lost
            lightsout show run-1

        2026-01-01 00:00:00  power-cycle for r740-01: ok
            storm allows: 1 of 7 lost
            lightsout show run-1

        2026-01-01 00:00:00  power-cycle for r740-01: ok
            lightsout show run-1

        desired      on
        trust        ask
        drill        never passed"
    `);
  });

  it("show lists each entry of a run once, with results, and with the date if it is not today", async () => {
    const { run, operator } = await createRig();
    operator.begin("run-1", { status: "waiting", step: "a new boot id", reason: "a new boot id" });
    const seen = "x".repeat(300);
    const guarded = { attempt: 1, position: 1, result: "done" } as const;
    operator.write(
      "run-1",
      { is: "done", step: "read its power", result: "on" },
      { is: "done", step: "collect evidence", result: { seen } },
      { is: "done", step: "sort it out", result: null },
      { is: "outcome", step: "power off", seen: "power off (chassis status 200040)", ...guarded },
      { is: "outcome", step: "cordon", seen: "cordon", ...guarded },
      { is: "waiting", step: "a new boot id", reason: "a new boot id", until: Date.parse("2026-01-01T00:05:05Z") },
      { is: "waiting", step: "power on", reason: "power on: frozen by me" },
      { is: "waiting", step: "power on", reason: "freeze: storm", paused: true },
    );
    expect((await run("show", "run-1")).out).toMatchInlineSnapshot(`
      "power-cycle for r740-01: a new boot id
        run    run-1  power-cycle for r740-01: waiting at "a new boot id"

      00:00:00  done  read its power: on
      00:00:01  done  collect evidence: seen: xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx…
      00:00:02  done  sort it out
      00:00:03  done  power off: power off (chassis status 200040)
      00:00:04  done  cordon
      00:00:05  waiting  a new boot id, up to 5m
      00:00:06  waiting  power on: frozen by me
      00:00:07  waiting  power on: freeze: storm"
    `);
    expect((await run("runs")).out.match(/a new boot id/g)).toHaveLength(1);
    const late = await createRig({ hooks: { clock: createFakeTime().clock({ wallOffsetMs: 86_400_000 }) } });
    late.operator.begin("run-1");
    late.operator.write("run-1", { is: "done", step: "look" });
    expect((await late.run("show", "run-1")).out).toContain("\n2026-01-01\n00:00:00  done  look");
  });

  it("runs can be filtered, and the list says how to see the rest", async () => {
    const { run, operator } = await createRig();
    for (const id of ["a", "b", "c"]) operator.begin(id);
    expect((await run("runs", "--status", "queued", "--machine", "r740-01", "--limit", "2")).out).toContain(
      "There are more; see them with a higher --limit",
    );
    operator.begin("d", { key: "gone-01" });
    expect((await run("runs", "--machine", "gone-01")).out).toContain("gone-01");
    expect((await run("runs", "--machine", "r740-01", "--status", "parked")).out).toBe("No runs");
  });

  it("a new token is shown once, with its digest", async () => {
    const { run } = await createRig();
    const { out } = await run("token");
    const token = /^token +(\S+)$/m.exec(out)?.[1] ?? "";
    expect(out).toContain(tokenDigest(token));
    const made = JSON.parse((await run("token", "--json")).out);
    expect(made.sha256).toBe(tokenDigest(made.token));
  });

  it("the list of tokens shows which have expired", async () => {
    const { operator, run } = await createRig();
    const expires = (at: string) => ({ name: at, role: "viewer" as const, expires: `${at}T00:00:00.000Z` });
    operator.tokens = async () => [expires("1999-01-01"), expires("2999-01-01")];
    expect((await run("token", "list")).out).toMatch(/1999-01-01 00:00:00 \(expired\) .*\n.*2999-01-01 00:00:00 +never/);
  });

  it("nkey prints the public key, and writes a private file that it never overwrites", async ({ onTestFinished }) => {
    const folder = mkdtempSync(join(tmpdir(), "lightsout-nkey-"));
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
    const file = join(folder, "workers.seed");
    const { run } = await createRig();
    const { out } = await run("nkey", file);
    const seed = readFileSync(file);
    expect(nkeys.fromSeed(seed.subarray(0, -1)).getPublicKey()).toBe(out.trim());
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(await run("nkey", file)).toMatchObject({ exit: 1, err: expect.stringContaining("already exists") });
    expect(readFileSync(file)).toEqual(seed);
  });

  it("texts from machines or people cannot control the terminal", async () => {
    const { run, operator } = await createRig();
    const evil = "\u001b[2K\u001b[8mhidden\u001b[0m\u009b31m\u202Eesrever\r\nplan {}";
    operator.begin("run-1", { reason: evil });
    operator.write("run-1", { is: "waiting", step: "s", reason: evil });
    operator.ask({ run: "run-1", ask: evil, plan: { note: evil } });
    for (const argv of [
      ["runs"],
      ["show", "run-1"],
      ["questions"],
      ["approve", "run-1", "--refuse"],
      ["runs", "--json"],
      ["questions", "--json"],
    ]) {
      const { out } = await run(...argv);
      expect(out).toContain("hidden");
      expect(out).not.toMatch(/\p{Cc}(?<!\n)|\u202e/u);
      expect(out).not.toMatch(/^plan \{\}/m);
    }
  });
});

describe("approve", () => {
  const rig = async (answers?: readonly string[]) => {
    const made = await createRig(answers === undefined ? {} : { answers });
    made.operator.begin("run-1", { status: "asking" });
    made.operator.write("run-1", { ...asked, until: 0, position: 1 });
    made.operator.ask({ run: "run-1" });
    return made;
  };
  const decision = { run: "run-1", step: "agree", nonce: "nonce-1", digest: "digest-1" };

  it("shows the exact plan, asks, and sends the decision on it", async () => {
    const { run, operator, asked } = await rig(["y"]);
    const { exit, out } = await run("approve", "run", "--note", "go");
    expect([exit, asked]).toEqual([0, ["Approve this plan? [y/N] "]]);
    expect(out).toMatchInlineSnapshot(`
      "Cycle r740-01?
        run      run-1 (power-cycle for r740-01)
        step     agree
        asked    operators, until 2026-01-02 00:00:00
        plan     digest-1
          off  r740-01
      Approved. Follow it with: lightsout show run-1 --follow"
    `);
    expect(operator.accepted).toMatchObject([
      { type: "approval-decided", data: { ...decision, approve: true, note: "go", unprompted: false } },
    ]);
  });

  it.each(["", "n", "yes please", "Y E S"])('"%s" does not count as an approval', async (word) => {
    const { run, operator } = await rig([word]);
    expect(await run("approve", "run-1")).toMatchObject({
      exit: 1,
      out: expect.stringContaining("No decision was made. The request is still pending."),
    });
    expect(operator.accepted).toEqual([]);
  });

  it("needs --yes if there is no terminal", async () => {
    const { run, operator } = await rig();
    expect(await run("approve", "run-1")).toMatchObject({ exit: 2, err: expect.stringContaining("--yes") });
    expect(operator.accepted).toEqual([]);
    expect((await run("approve", "run-1", "--yes")).exit).toBe(0);
    expect(operator.accepted).toMatchObject([{ data: { approve: true } }]);
  });

  it("omits the digest and the internal fields of a plan if the list of steps follows", () => {
    const question = { step: "agree", digest: "digest-1", plan: { machine: "a", forceOff: "if-safe", settles: { mains: ["unproven"] } } };
    expect(planLines(question, true)).toEqual(["    machine  a"]);
    expect(planLines(question, false).join()).toMatch(/digest-1.*if-safe.*unproven/);
  });

  it("refuses without asking", async () => {
    const { run, operator } = await rig();
    expect((await run("approve", "run-1", "--refuse")).out).toContain("Declined.");
    expect(operator.accepted).toMatchObject([{ data: { ...decision, approve: false } }]);
  });

  it("reports that there is no such question, or that several runs match", async () => {
    const { run, operator } = await rig();
    operator.begin("run-2");
    operator.ask({ run: "run-2" });
    expect((await run("approve", "other", "--yes")).exit).toBe(1);
    expect(await run("approve", "run", "--yes")).toMatchObject({ exit: 2, err: expect.stringContaining("run-1, run-2") });
    expect((await run("approve", "", "--yes")).exit).toBe(1);
    expect(operator.accepted).toEqual([]);
  });
});
