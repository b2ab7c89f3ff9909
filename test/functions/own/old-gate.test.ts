import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { leavesGateUnawaited } from "#events";
import { defineEvent, defineFunction, z } from "#functions/mod.ts";
import { startRig } from "../rig.ts";

const asked = defineEvent("asked", { origin: "external", schema: z.strictObject({ machine: z.string() }), key: (data) => data.machine });

/** Runs one act of a site's own. `send` notes what the journal had when the request went out. */
async function start(perform, more = {}) {
  const sent = [];
  const options = { id: "old", on: asked, uses: [], acts: ["power-on"], timeout: "1h" };
  const spec = defineFunction(options, async ({ step }) => {
    const observe = async () => ({ is: sent.length > 0 ? "done" : "not-done", seen: "looked" });
    const send = () => sent.push(intents);
    await step.act("on", { machine: "a", verb: "power-on", observe, perform: perform(send, rig), settle: "2m", undo: "nothing" });
  });
  const rig = await startRig({ machines: ["a", "b"], functions: [{ ...spec, ...more }] });
  let intents = 0;
  const { fact } = rig.runtime.log;
  onTestFinished(() => void Object.assign(rig.runtime.log, { fact }));
  rig.runtime.log.fact = (_, { is }) => void (is === "intent" && intents++);
  const run = await rig.say("asked", { machine: "a" }, { origin: "external" });
  return { rig, run, sent };
}

test("the intent is in the journal before an act that does not await its gate sends", async () => {
  const { rig, run, sent } = await start((send) => async (permit) => {
    permit.gate();
    send();
    return "sent";
  });
  expect([await rig.ended(run), sent]).toEqual(["ok", [1]]);
});

test("such a gate throws at once when it is too late, and the act is tried again", async () => {
  let tries = 0;
  const { rig, run, sent } = await start((send, { clock }) => async (permit) => {
    if (tries++ === 0) await clock.sleep(6000);
    permit.gate();
    send();
    return "sent";
  });
  expect([await rig.ended(run), sent]).toEqual(["ok", [2]]);
});

test("a request that went out past a freeze, and got no answer, counts as sent", async () => {
  const { rig, run, sent } = await start((send, { say }) => async (permit) => {
    await say("freeze-requested", { reason: "stop" });
    permit.gate();
    send();
    throw new Error("no answer");
  });
  await rig.ended(run);
  const outcomes = (await rig.journal(run)).filter(({ is }) => is === "outcome");
  expect([sent, outcomes.map(({ result }) => result)]).toEqual([[1], ["done"]]);
});

test("an act that awaits its gate may still take its time before it", async () => {
  const { rig, run, sent } = await start((send, { clock }) => async (permit) => {
    await clock.sleep(10_000);
    await permit.gate();
    send();
    return "sent";
  });
  expect([await rig.ended(run), sent]).toEqual(["ok", [1]]);
});

test("with API version 2, source text that looks old changes nothing", async () => {
  const perform =
    (send, { clock }) =>
    async (permit) => {
      const garden = { gate: () => undefined };
      garden.gate();
      await clock.sleep(10_000);
      await permit.gate();
      send();
      return "sent";
    };
  const { rig, run, sent } = await start(perform, { apiVersion: 2 });
  expect([await rig.ended(run), sent]).toEqual(["ok", [1]]);
});

test("with API version 1, the intent is stored first however the gate is called", async () => {
  const perform = (send) => async (permit) => {
    Reflect.apply(permit.gate, permit, []);
    send();
    return "sent";
  };
  const { rig, run, sent } = await start(perform, { apiVersion: 1 });
  expect([await rig.ended(run), sent]).toEqual(["ok", [1]]);
});

test("a gate that is called in an imported file is found when the function is loaded", async () => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-gate-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "shared"));
  const spec = (id) => `export default { id: "${id}", on: { type: "${id}" }, uses: [], acts: [], handler() {} };`;
  writeFileSync(join(folder, "shared/plug.mjs"), "export function press(permit) {\n  permit.gate()\n}");
  writeFileSync(join(folder, "old.mjs"), `import { press } from "./shared/plug.mjs";\n${spec("old")}`);
  writeFileSync(join(folder, "new.mjs"), spec("new"));
  expect((await loadFunctions(folder)).filter(({ gatesEarly }) => gatesEarly).map(({ id }) => id)).toEqual(["old"]);

  const press = (permit) => void permit.gate();
  const perform = (send) => async (permit) => {
    press(permit);
    send();
    return "sent";
  };
  const { rig, run, sent } = await start(perform, { gatesEarly: true });
  expect([await rig.ended(run), sent]).toEqual(["ok", [1]]);
});

test.each([
  ["connect(); permit.gate(); send();", true],
  ["if (ready) permit.gate();", true],
  ["{ gate: () => { permit.gate() } }", true],
  ["  this.permit.gate() // last", true],
  ["async ({ gate }) => { gate(); send(); }", true],
  ["const { signal, gate: pass } = permit;\npass();", true],
  ['get("https://pdu"); permit.gate();', true],
  ["split(/'/); permit.gate(); send('');", true],
  ["async ({ gate }) => { await gate(); }", false],
  ["// connect(); permit.gate(); send();\nawait permit.gate();", false],
  ["/*\n permit.gate();\n*/", false],
  ['log("connect(); permit.gate(); send();");', false],
  ["const passing =\n  permit.gate();", false],
  ["await permit.gate();", false],
  ["if (theirs) await permit.gate();", false],
  ["return permit.gate();", false],
  ["{ gate: () => permit.gate() }", false],
  ["const gate = () =>\n  permit.gate();", false],
  ["permit.gate().then(send);", false],
])("%s leaves its gate unawaited: %s", (source, expected) => {
  expect(leavesGateUnawaited(source)).toBe(expected);
});
