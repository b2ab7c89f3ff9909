import { spawn } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { tooEarly } from "#config/serve/live-reload.ts";
import { watchConfig } from "#config/serve/watch-config.ts";
import { LightsoutError } from "#events";
import { createRig } from "#test/adapters/cli/rig.ts";
import { eventually } from "#test/contracts/store/opened.ts";

const main = fileURLToPath(new URL("../../config/main.ts", import.meta.url));

/** `lightsout serve` as a process of its own, on a file that can be written again. */
function serve({ onTestFinished }, text: string, prepare?: (folder: string) => void) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-follow-"));
  const file = join(folder, "lightsout.yaml");
  const write = (content: string) => {
    // As editors do: a new file takes the place of the old.
    writeFileSync(`${file}.new`, content);
    renameSync(`${file}.new`, file);
  };
  write(text);
  prepare?.(folder);
  const child = spawn(process.execPath, [main, "serve", "--config", file], { cwd: folder, env: process.env });
  let said = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (said += String(chunk)));
  const ended = new Promise<number | null>((resolve) => child.once("exit", resolve));
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await ended;
    rmSync(folder, { recursive: true, force: true });
  });
  const says = (part: string) => eventually(() => expect(said).toContain(part));
  return { child, ended, file, says, write, said: () => said };
}

const config = (machines: string, more = "") =>
  `store: { embedded: { path: ./lab.db } }\nhttp: { listen: "127.0.0.1:0" }\n${more}machines:\n${machines}`;

test.concurrent("serve reads its file when it changes and on SIGHUP; a file with errors changes nothing, and the log names the line", async (context) => {
  const { child, ended, file, said, says, write } = serve(context, config("  - name: one\n"));
  await says("serves at");
  const url = /serves at (http:\/\/[\d.:]+)/.exec(said())?.[1] ?? "";
  const names = async () => {
    const { machines } = (await (await fetch(`${url}/v1/machines`)).json()) as { machines: { name: string }[] };
    return machines.map(({ name }) => name);
  };
  expect(await names()).toEqual(["one"]);

  write(config("  - name: one\n  - name: two\n"));
  await says(`changed: ${file} was reloaded: it adds two`);
  expect(await names()).toEqual(["one", "two"]);

  write(config("  - name: one\n    bcm: {}\n"));
  await says("was not reloaded, and the previous configuration stays in use");
  expect(said()).toContain("lightsout.yaml:5:5");
  expect(await names()).toEqual(["one", "two"]);

  const upToDate = async () => ((await (await fetch(`${url}/healthz`)).json()) as { upToDate: boolean }).upToDate;
  expect(await upToDate()).toBe(false);
  write(config("  - name: two\n", "site: elsewhere\n"));
  await says("site cannot change while Lightsout runs. Restart Lightsout to change it");
  expect(await names()).toEqual(["one", "two"]);

  write(config("  - name: two\n"));
  await says("it removes one");
  child.kill("SIGHUP");
  await says(`SIGHUP: ${file} was reloaded, with no changes`);
  expect(await names()).toEqual(["two"]);
  expect(await upToDate()).toBe(true);

  child.kill("SIGTERM");
  expect(await ended).toBe(0);
});

test.concurrent("a file that everybody may write to is not used until its mode is corrected; the previous configuration stays in use", async (context) => {
  const { file, said, says } = serve(context, config("  - name: one\n"));
  await says("serves at");
  // Editors and umasks may leave wide permissions. Lightsout's own files must not have them.
  const { mode } = statSync(join(dirname(file), "lab.db"));
  expect((mode & 0o777).toString(8)).toBe("600");
  const url = /serves at (http:\/\/[\d.:]+)/.exec(said())?.[1] ?? "";
  const check = async () => (await (await fetch(`${url}/v1/config/check`)).json()) as { refused?: string };
  expect(await check()).toMatchObject({ machines: [] });

  chmodSync(file, 0o666);
  await says(`changed: ${file} was not reloaded, and the previous configuration stays in use`);
  expect((await check()).refused).toContain(`chmod o-w ${file}`);
  expect(((await (await fetch(`${url}/v1/machines`)).json()) as { machines: unknown[] }).machines).toHaveLength(1);

  chmodSync(file, 0o600);
  await says(`changed: ${file} was reloaded, with no changes`);
  expect(await check()).toMatchObject({ machines: [] });
});

test("lightsout reload says what changed or why it failed", async (context) => {
  const first = config("  - name: one\n", "functions: ./own\n");
  const { child, file, said, says } = serve(context, first, (folder) => mkdirSync(join(folder, "own/shared"), { recursive: true }));
  await says("serves at");
  const url = /serves at (http:\/\/[\d.:]+)/.exec(said())?.[1] ?? "";
  const { run } = await createRig({ hooks: { env: { LIGHTSOUT_URL: url } } });
  const save = (name: string, code: string) => writeFileSync(join(dirname(file), "own", name), code, { mode: 0o600 });
  const saveFunction = (id: string) =>
    save(
      `${id}.mjs`,
      `import { defineCommand, defineFunction } from "lightsout";
      import { reply } from "./shared/reply.mjs";
      const on = defineCommand("${id}", { role: "viewer", description: "Reply" });
      export default defineFunction({ id: "${id}", apiVersion: 2, on }, async () => reply);`,
    );
  const instance = `Reloaded Lightsout on ${hostname()} (process ${child.pid})`;

  save("shared/reply.mjs", "export const reply = 1;");
  for (const id of ["ping", "pong"]) saveFunction(id);
  const reloaded = `${instance}. The reload:\n  adds the functions ping, pong\nIts configuration is ${file}`;
  expect(await run("reload")).toMatchObject({ exit: 0, out: reloaded });
  await says(`Its configuration is ${file}`);

  save("shared/reply.mjs", "export const reply = 2;");
  rmSync(join(dirname(file), "own/pong.mjs"));
  child.kill("SIGHUP");
  await says(`SIGHUP: ${file} was reloaded: it removes the function pong; changes the code of the function ping`);
  for (const { out } of await Promise.all([run("reload"), run("reload"), run("reload")]))
    expect(out).toMatch(/with no changes\nAlready loaded at .*:\n {2}removes the function pong/);

  save("ping.mjs", "\nthrow new Error('a mistake');");
  const failed = await run("reload");
  expect([failed.exit, failed.err]).toEqual([1, expect.stringMatching(/previous configuration stays in use: .*ping\.mjs:2: .*a mistake/s)]);
  expect((await run("functions")).out).toMatch(/ping +own/);
  expect((await run("audit")).out).toContain("reload");

  saveFunction("ping");
  expect((await run("reload")).out).toContain("with no changes");
});

test("a configuration that came too early is tried again automatically, and logged once", async () => {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-follow-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "lightsout.yaml");
  writeFileSync(file, config("  - name: one\n"), { mode: 0o600 });
  const notes: string[] = [];
  const why: string[] = [];
  let busy = 3;
  const stop = watchConfig(
    file,
    {
      lightsout: {},
      async replace() {
        busy -= 1;
        if (busy >= 0) throw new LightsoutError(tooEarly, "gpu-01 is being recovered");
        return ["removes gpu-01"];
      },
      outdated: (refused) => void why.push(refused.why),
      accepted: async () => false,
    },
    { log: { note: (_, message) => void notes.push(message) }, everyMs: 20 },
  );
  onTestFinished(stop);
  writeFileSync(file, config("  - name: two\n"));
  await eventually(() => expect(notes).toHaveLength(2));
  expect(notes[0]).toContain("was not reloaded, and the previous configuration stays in use: gpu-01 is being recovered");
  expect(notes[1]).toContain("was reloaded: it removes gpu-01");
  expect(why).toHaveLength(3);
});
