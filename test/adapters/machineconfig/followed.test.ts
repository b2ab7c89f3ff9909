import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createFollowed, createMachineConfigs, type Declaration } from "#adapters/machineconfig/mod.ts";
import { copyIdOf } from "#adapters/machineconfig/port.ts";
import { generated } from "#test/lab/generated-config.ts";

const worker = generated("worker");
const withMachine = (lines: string, text = worker) => text.replace(/^machine:\n( +)/m, `$&${lines}\n$1`);
const system = { version: "v1.13.10", schematic: "cd".repeat(32), kubernetes: { kubelet: "v1.36.7" } };
const copyOf = (text: string) => ({ id: copyIdOf(text), savedAt: 1, confirmedAt: 1, bootId: "boot" });

function site(change: Partial<Declaration> = {}) {
  const root = mkdtempSync(join(tmpdir(), "followed-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [base, patch, folder] = [join(root, "base.yaml"), join(root, "patch.yaml"), join(root, "copies", "w1")];
  writeFileSync(base, worker);
  writeFileSync(patch, "machine: {certSANs: [w1.example]}");
  const schematic = "ab".repeat(32);
  const declaration: Declaration = {
    ...{ role: "worker", hostname: "w1", version: "v1.13.9", kubernetes: "v1.36.3", schematic, stated: { schematic }, profile: "p" },
    ...{ base, patches: [patch], disk: { serial: "S1" }, labels: {}, taints: {}, modules: [], ...change },
  };
  /** As a new process does. */
  const open = () => {
    const followed = createFollowed(new Map([["w1", folder]]));
    return { ...createMachineConfigs(() => declaration, { followed }), followed };
  };
  return { base, folder, open, files: () => readdirSync(folder).filter((name) => name.endsWith(".yaml")) };
}

test("the saved copy and versions replace the declared ones, also after a restart", async () => {
  const { folder, open } = site();
  const configs = open();
  const running = withMachine("sysctls: {vm.swappiness: '7'}", (await configs.render("w1")).text);
  expect(configs.declared("w1").version).toBe("v1.13.9");
  await Promise.all([configs.followed.noteSystem("w1", system), configs.followed.save("w1", running, { latest: copyOf(running) })]);

  const { text } = await open().render("w1");
  expect(text).toMatch(/vm.swappiness.*kubelet:v1.36.7|kubelet:v1.36.7.*vm.swappiness/s);
  expect(text).toContain(`${system.schematic}:v1.13.10`);
  expect(text.match(/w1\.example/g)).toHaveLength(1);
  expect(await open().problems("w1")).toEqual([]);
  expect(open().versions?.("w1")).toBeUndefined();
  expect(statSync(folder).mode & 0o777).toBe(0o700);
  for (const name of readdirSync(folder)) expect(statSync(join(folder, name)).mode & 0o777).toBe(0o600);
  expect(readFileSync(join(folder, ".gitignore"), "utf8")).toBe("*\n");
});

test("only the latest and the booted copy are kept, and an edited file is never lost", async () => {
  const { files, folder, open } = site();
  const { followed, render } = open();
  const [a = "", b = "", c = ""] = ["a", "b", "c"].map((name) => withMachine(`sysctls: {mark: ${name}}`));
  await followed.noteSystem("w1", system);
  for (const text of [a, b, c]) await followed.save("w1", text, { latest: copyOf(text), booted: copyOf(a) });
  expect(files().toSorted()).toEqual([a, c].map((text) => `${copyIdOf(text)}.yaml`).toSorted());
  expect((await render("w1", { copy: "booted" })).text).toContain("mark: a");

  writeFileSync(join(folder, `${copyIdOf(c)}.yaml`), "mine");
  for (const text of [c, b]) await followed.save("w1", text, { latest: copyOf(text) });
  expect(
    files()
      .map((name) => readFileSync(join(folder, name), "utf8"))
      .toSorted(),
  ).toEqual([a, b, "mine"].toSorted());
});

test("without a copy, or with a damaged index, the error says when a copy is saved", async () => {
  const { folder, open } = site({ base: undefined, version: undefined });
  const notSaved = [{ level: "error", message: expect.stringContaining("has not been saved yet") }];
  expect(await open().problems("w1")).toMatchObject(notSaved);
  await open().followed.noteSystem("w1", system);
  expect(await open().problems("w1")).toMatchObject(notSaved);
  writeFileSync(join(folder, "index.json"), JSON.stringify({ system, latest: { ...copyOf(""), id: "../../base" } }));
  expect(open().followed.of("w1")).toEqual({});
});

test("a comparison names keys without values, and ignores what every installation sets", async () => {
  const { base, open } = site({ patches: [], kubernetes: "v1.36.7" });
  const { baseChangedAt, replacedSettings } = open();
  expect(await replacedSettings("w1", worker)).toEqual({ dropped: [], changed: [], added: [] });
  const encrypted = withMachine("systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, static: {passphrase: hunter2}}]}}");
  const running = `${encrypted.replace(/token: \S+/, "token: zzzzzz.0123456789abcdef")}---\napiVersion: v1alpha1\nkind: ExtensionServiceConfig\nname: nut\nenvironment: [A=b]\n`;
  expect(await replacedSettings("w1", running)).toEqual({
    dropped: ["machine.systemDiskEncryption", "ExtensionServiceConfig/nut"],
    changed: ["machine.token"],
    added: [],
  });
  utimesSync(base, 1000, 1000);
  expect(await baseChangedAt("w1")).toBe(1_000_000);
});
