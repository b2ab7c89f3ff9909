import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "vitest";
import { own, startSite } from "./rig.ts";

/** `once(name)` is true the first time, in whichever process. */
const helpers = `const file = (name) => import.meta.dirname + "/" + name;
  const once = (name) => !existsSync(file(name)) && !writeFileSync(file(name), "");
  const kill = () => process.kill(process.pid, "SIGKILL");
  const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);`;

/** A function with an act of its own, whose request is a line in the file `sent`. */
const handWritten = (perform) =>
  own(
    "press",
    `${helpers}
    const send = () => appendFileSync(file("sent"), "sent\\n");
    await step.act("press", {
      machine: "gpu", verb: "settle-node", settle: "5m", timeout: "4m", undo: "press again",
      observe: async () => ({ is: existsSync(file("sent")) ? "done" : "not-done", seen: "looked" }),
      async perform(permit) { admit(permit, "gpu", "settle-node"); ${perform}; return "pressed"; },
    }, { attempts: 3 });`,
    'acts: ["settle-node"]',
  ).replace('settle: "5m", timeout: "4m"', perform.includes("block") ? "$&" : 'settle: "40s", timeout: "30s"');

const requests = ({ folder }) => (existsSync(join(folder, "sent")) ? readFileSync(join(folder, "sent"), "utf8").split("\n").length - 1 : 0);

describe.concurrent("an act behind the bridge happens at most once", () => {
  test.for([
    ["before the gate", 'if (once("killed")) kill(); await permit.gate(); send()'],
    ["between the gate and the request", 'await permit.gate(); if (once("killed")) kill(); send()'],
    ["after the request", 'await permit.gate(); send(); if (once("killed")) kill()'],
  ])("when its process is killed %s", async ([, perform], context) => {
    const site = await startSite(context, { "press.ts": handWritten(perform) });
    context.expect([await site.run("press"), requests(site)]).toEqual(["ok", 1]);
    context.expect((await site.problem("function-fault")).why).toContain("was ended by SIGKILL");
  });

  test("when its process is killed while a port sends the request", async (context) => {
    const body = `${helpers}
      const act = forceOff("gpu", ports);
      await step.act("off", { ...act, perform(permit) { const sent = act.perform(permit); if (once("killed")) setTimeout(kill, 5); return sent; } });`;
    const site = await startSite(context, { "cut.ts": own("cut", body, 'uses: ["inventory", "power"], acts: ["force-off"], aim: "off"') });
    context.expect([await site.run("cut"), site.scene.counts("gpu").off]).toEqual(["ok", 1]);
  });

  test("when the gate's answer waits in the pipe past its deadline: nothing is sent, and that is no attempt", async (context) => {
    const perform = 'const passing = permit.gate(); if (once("blocked")) block(5500); await passing; send()';
    const site = await startSite(context, { "press.ts": handWritten(perform) });
    const run = await site.send("press");
    context.expect([await site.ended(run), requests(site)]).toEqual(["ok", 1]);
    const outcomes = (await site.journal(run)).filter(({ is }) => is === "outcome");
    context.expect(outcomes[0]).toMatchObject({ result: "not-done", sent: false });
  });

  test("when it ends its own process after the request: the run parks, because nobody can tell what happened", async (context) => {
    const site = await startSite(context, { "press.ts": handWritten("await permit.gate(); send(); process.reallyExit(1)") });
    const run = await site.send("press");
    context.expect(await site.ended(run)).toMatch(/exited with code 1, and it is unknown whether settle-node happened/);
    await site.scene.call("POST", `/v1/runs/${run}/resume`, { step: "press", word: "happened" });
    await site.scene.until("it goes on", async () => (await site.scene.lightsout.worker.runs.get(run)).status === "finished");
    context.expect([await site.ended(run), requests(site)]).toEqual(["ok", 1]);
  });

  test("when it is killed in every attempt: the third time its run is blamed", async (context) => {
    const site = await startSite(context, { "press.ts": handWritten("kill()") });
    context.expect([await site.run("press"), requests(site)]).toEqual([context.expect.stringMatching(/^failed: .*SIGKILL/), 0]);
  });
});
