import { hash } from "node:crypto";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { parse, stringify } from "yaml";
import { createCli } from "#adapters/cli/mod.ts";
import { fingerprintOf } from "#adapters/power/tls.ts";
import { prepareReplacement } from "#config/commands/replace/replace.ts";
import { createSettings } from "#events";
import { shellBlocks } from "#test/docs/pages.ts";
import { words } from "#test/docs/transcript.ts";
import { smallRack, startScene, type Written } from "#test/e2e/lab.ts";

const board = { uuid: "7d3f1a52-6b0e-4c19-9a47-52e8c1d0b6a3", serial: "NEW0001" };
const mac = "3c:ec:ef:12:34:56";
const tokenOf = (role: string) => `the-token-of-the-${role}-0123456789abcdef`;
const tokens = ["admin", "operator"].map((role) => ({ name: role, role, sha256: hash("sha256", tokenOf(role)) }));

/** A running Lightsout with its file, and a machine `gpu` that has passed a drill. */
async function site(context: TestContext, { isPinned = true, kind = "dell" } = {}) {
  let pin: string | undefined;
  let written: Written;
  const scene = await startScene(context, {
    machines: smallRack(kind),
    watch: false,
    prepare(rack) {
      pin = rack.bmcs.get("gpu").fingerprint?.();
    },
    change(config) {
      config.http = { listen: "127.0.0.1:0", tokens };
      if (pin) config.machines[0].bmc.tls = isPinned ? { pin } : { trustOnFirstUse: true };
      written ??= config;
    },
  });
  const file = join(scene.folder, "lightsout.yaml");
  writeFileSync(file, stringify(written), { mode: 0o600 });
  const bmc = scene.rack.bmcs.get("gpu");
  const env = { ...scene.rack.env };
  const type = async (line: string, answers?: (string | (() => string))[], role = "admin") => {
    const lines: string[] = [];
    const say = (text: string) => void lines.push(text);
    const ask = async () => {
      const answer = answers.shift();
      return typeof answer === "function" ? answer() : answer;
    };
    const cli = createCli({
      out: say,
      err: say,
      env: { LIGHTSOUT_URL: scene.lightsout.url, LIGHTSOUT_TOKEN: tokenOf(role) },
      terminal: answers && { ask, askSecret: ask },
      replace: (options) => prepareReplacement({ ...options, config: file }, env),
    });
    return { exit: await cli.run(words(line)), out: lines.join("\n") };
  };
  const row = async () => JSON.parse((await type("machines gpu --json")).out).machines[0];
  await scene.until("the first reading", async () => (await row()).agree.length === 3);
  const drill = { at: new Date().toISOString(), run: "r", offMs: 1, bootMs: 1, gpus: 2, hardware: {}, outlets: { a: null } };
  const settings = () => createSettings(scene.lightsout.store, scene.rack.clock);
  await settings().setDrill("gpu", drill);
  const text = () => readFileSync(file, "utf8");
  const original = text();
  return {
    scene,
    bmc,
    env,
    file,
    type,
    row,
    text,
    drill: () => settings().drill("gpu"),
    expectUnchanged: async () => expect([text(), await settings().drill("gpu")]).toEqual([original, drill]),
    async swapBoard(identity = board) {
      Object.assign(scene.host("gpu").identity, identity);
      scene.host("gpu").macs.splice(0, Infinity, mac);
      bmc.changeCertificate?.();
      await scene.until("the Node's new uuid", async () => (await row()).witnesses.node.includes(identity.uuid));
    },
  };
}

test("the how-to's commands accept a new mainboard, and the machine passes a new drill", async (context) => {
  const { bmc, drill, row, scene, swapBoard, text, type } = await site(context);
  const follow = async (heading: string) => {
    let last = "";
    for (const line of shellBlocks("docs/how-to/maintenance.md", heading).join("").trim().split("\n")) {
      const { exit, out } = await type(line.replace("lightsout ", "").replace("<machine>", "gpu"), ["y", "y"]);
      expect(exit, `${line}\n${out}`).toBe(0);
      last = out;
    }
    return last;
  };
  const old = parse(text()).machines[0];
  await follow("Before the work");
  await swapBoard();
  const shown = await follow("Accept the new board");
  const pin = fingerprintOf(bmc.fingerprint());
  for (const value of [old.uuid, old.serial, fingerprintOf(old.bmc.tls.pin), board.uuid, board.serial, mac, pin])
    expect(shown).toContain(value);
  expect(parse(text()).machines[0]).toEqual({ ...old, ...board, macs: [mac], bmc: { ...old.bmc, tls: { pin } } });
  expect((await row()).drill.lapsed).toContain("mainboard was replaced");
  expect(await drill()).not.toHaveProperty("outlets");
  expect((await type("audit --json")).out).toContain(old.serial);

  await scene.reload(() => parse(text()));
  expect(await type("replace gpu")).toEqual({ exit: 0, out: expect.stringContaining("Nothing has changed") });
  await follow("Return it to service");
  await scene.until("the new drill", async () => {
    for (const { run } of JSON.parse((await type("questions --json")).out).questions) await type(`approve ${run}`, ["y"]);
    return (await row()).drill.lapsed === undefined;
  });
});

test("no password is sent without an admin and a confirmed certificate, and nothing changes without a confirmation", async (context) => {
  const { bmc, env, expectUnchanged, swapBoard, type } = await site(context);
  await swapBoard();
  const pin = bmc.fingerprint();
  const { LAB_BMC_PASSWORD: password } = env;
  env.LAB_BMC_PASSWORD = "only-the-command-has-this";
  expect(await type(`replace gpu --yes --pin ${pin}`, undefined, "operator")).toMatchObject({ exit: 4 });
  expect(await type("emit replacement-accepted machine=gpu", undefined, "operator")).toMatchObject({ exit: 4 });
  for (const [flags, answers] of [["--yes"], ["--plan"], ["", ["n"]], [`--yes --pin ${"0".repeat(64)}`]])
    expect(await type(`replace gpu ${flags}`, answers)).toEqual({ exit: 1, out: expect.stringContaining("No password was sent") });
  delete env.LAB_BMC_PASSWORD;
  expect((await type(`replace gpu --pin ${pin}`)).out).toContain("bmc.password of gpu is not set");
  const sent = new Set(bmc.requests.flatMap(({ body }) => body?.Password ?? []));
  expect([...sent]).toEqual([password]);

  expect(await type(`replace gpu --plan --pin ${pin}`, [password])).toEqual({ exit: 0, out: expect.stringContaining(board.serial) });
  expect(await type("replace gpu", ["y", password, "n"])).toMatchObject({ exit: 1 });
  await expectUnchanged();
});

test("another machine's identity is refused, although BMC and Node agree", async (context) => {
  const { expectUnchanged, scene, swapBoard, type } = await site(context, { kind: "ipmi" });
  await swapBoard(scene.host("other-1").identity);
  expect(await type("replace gpu --yes")).toEqual({ exit: 1, out: expect.stringMatching(/not a new mainboard of gpu.*other-1/) });
  await expectUnchanged();
});

test("a CSV file and a stored pin are updated; a file that changes meanwhile is kept, and a second try completes", async (context) => {
  const { bmc, drill, file, row, scene, swapBoard, text, type } = await site(context, { isPinned: false });
  const { machines, ...rest } = parse(text());
  const csv = join(scene.folder, "machines.csv");
  writeFileSync(csv, `name,uuid,serial,macs\ngpu,${machines[0].uuid},${machines[0].serial},3c:ec:ef:00:00:99\n`, { mode: 0o600 });
  writeFileSync(file, stringify({ site: rest.site, defaults: { bmc: { ...rest.defaults?.bmc, ...machines[0].bmc } }, machines: csv }));
  await swapBoard();
  const editAndAgree = () => {
    appendFileSync(csv, "# edited\n");
    return "y";
  };
  expect(await type("replace gpu", ["y", editAndAgree])).toEqual({ exit: 1, out: expect.stringContaining("could not be saved") });
  expect(await drill()).toMatchObject({ voided: true });
  await scene.until("the new pin", async () => (await row()).pinned === fingerprintOf(bmc.fingerprint()));
  expect(JSON.parse((await type("replace gpu --yes --json")).out)).toMatchObject({ accepted: true, changed: ["uuid", "serial", "macs"] });
  expect(readFileSync(csv, "utf8")).toBe(`name,uuid,serial,macs\ngpu,${board.uuid},${board.serial},${mac}\n# edited\n`);
});
