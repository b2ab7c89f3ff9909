import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readJournal } from "#events";
import { startScene } from "#test/e2e/lab.ts";

const imports = `import { admit, defineEvent, defineFunction, defineMachineEvent, forceOff, powerOnRequested, z } from "lightsout";
import { appendFileSync, existsSync, writeFileSync } from "node:fs";`;

/** A function on the event of its name. The handler's body is on line 4. */
export const own = (id, body, options = "") => `${imports}
export default defineFunction({ id: "${id}", apiVersion: 2, on: defineMachineEvent("${id}"), ${options} }, async ({ event, step, ports }) => {
  ${body}
});`;

/** A lab whose Lightsout runs in this process, with these files as its functions. */
export async function startSite(context, files, more = {}, env = {}) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-own-"));
  context.onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const write = (name, text) => writeFileSync(join(folder, name), text);
  for (const [name, text] of Object.entries(files)) write(name, text);
  const scene = await startScene(context, { watch: false, env, change: (config) => Object.assign(config, { functions: folder, ...more }) });
  const send = async (type, data = { machine: "gpu" }) => (await scene.call("POST", "/v1/events", { type, data })).runs[0];
  const journal = async (run) => {
    const summary = await scene.lightsout.worker.runs.get(run);
    return summary ? (await readJournal(scene.lightsout.store, summary.subject)).entries : [];
  };
  /** The reason of the run's end, or of its parking. */
  const ended = (run) =>
    scene.until(`the end of ${run}`, async () => {
      const summary = await scene.lightsout.worker.runs.get(run);
      return ["finished", "parked"].includes(summary?.status) && summary.reason;
    });
  const attention = async () => (await scene.call("GET", "/v1/attention")).attention;
  return {
    scene,
    folder,
    write,
    send,
    journal,
    ended,
    run: async (type, data) => ended(await send(type, data)),
    problem: (kind) => scene.until(kind, async () => (await attention()).find((entry) => entry.kind === kind)),
    noProblem: (kind) => scene.until(`no ${kind}`, async () => (await attention()).every((entry) => entry.kind !== kind)),
  };
}
