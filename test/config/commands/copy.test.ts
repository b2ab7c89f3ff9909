import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { copyConfig } from "#config/commands/copy.ts";
import { loadConfig } from "#config/load.ts";
import { newFile } from "./init/run.ts";

const withPassword = (reference: string) =>
  `defaults: { bmc: { kind: ipmi, user: u, password: "\${${reference}}" } }\nmachines: ./machines.csv\n`;

function site(text: string) {
  const config = newFile(text);
  const folder = dirname(newFile());
  const env: Record<string, string> = { HOME: dirname(newFile()) };
  const write = (path: string, content: string) => {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, { mode: 0o600 });
  };
  write(join(dirname(config), "machines.csv"), "name,bmc.address\na,127.0.0.1\n");
  for (const name of ["secrets/a", "unrelated", "lightsout.db"]) write(join(dirname(config), name), "secret");
  for (const name of [".kube/config", ".talos/config"]) write(join(env.HOME, name), name);
  const add = (name: string, content: string) => write(join(dirname(config), name), content);
  return { add, env, copy: () => copyConfig({ config, folder }, env), at: (name: string) => join(folder, name) };
}

test("only the named files are copied, logins leave the home folder, and a second copy overwrites nothing", async () => {
  const logins = "cluster: { kubeconfig: ~/.kube/config } # mine\ntalos:\n  talosconfig: '~/.talos/config'\n";
  const { at, copy } = site(logins + withPassword("file:secrets/<name>"));
  expect(await copy()).toEqual({
    files: ["lightsout.yaml", "secrets.env", "secrets/a", "machines.csv", "copied.kubeconfig", "copied.talosconfig"],
    store: expect.stringContaining("lightsout.db"),
  });
  const { cluster, talos } = loadConfig(at("lightsout.yaml"), { env: {} }).config;
  expect([cluster.kubeconfig, talos.talosconfig]).toEqual([at("copied.kubeconfig"), at("copied.talosconfig")]);
  expect(readFileSync(at("lightsout.yaml"), "utf8")).toContain("} # mine");
  expect(["secrets", "secrets/a", "secrets.env"].map((name) => statSync(at(name)).mode & 0o777)).toEqual([0o750, 0o640, 0o600]);
  await expect(copy()).rejects.toThrow("was not overwritten");
});

test.for([
  ["env:AMT_PASSWORD", "Missing environment variables: AMT_PASSWORD"],
  ["file:/home/user/password", "could not read /home/user/password"],
])("a secret from %s that the service would lack is refused", async ([reference, message]) => {
  const { at, copy } = site(withPassword(reference));
  await expect(copy()).rejects.toThrow(message);
  expect(existsSync(at("lightsout.yaml"))).toBe(false);
});

test("the secrets of functions and packages in the parent folder are copied, and other variables are named", async () => {
  const secrets = `secrets: { a: "\${file:secrets/a}", b: "\${env:TOKEN}" }\nfunctions: ./own\n`;
  const { add, at, copy, env } = site(secrets + withPassword("file:secrets/a"));
  env.TOKEN = "t0ken-value";
  add("package.json", '{ "type": "module" }');
  add("node_modules/@site/tickets/index.js", "");
  add("node_modules/lightsout/package.json", "{}");
  add("own/a.ts", 'import "@site/tickets"; import "./shared/b.ts"; process.env.TOKEN; process.env["ONE"];');
  add("own/shared/b.ts", 'const { TWO, THREE: three = "3" } = process.env; const url = process.env.FOUR;');
  add("own/a.test.ts", "process.env.ONLY_IN_TESTS");
  const { warnings } = await copy();
  expect(warnings.map((text) => /env\.(\w+)/.exec(text)[1])).toEqual(["ONE", "TWO", "THREE", "FOUR"]);
  expect(readFileSync(at("secrets.env"), "utf8")).toBe('TOKEN="t0ken-value"\n');
  const copied = ["secrets/a", "package.json", "node_modules/@site/tickets/index.js", "node_modules/lightsout"];
  expect(copied.map((name) => existsSync(at(name)))).toEqual([true, true, true, false]);
});
