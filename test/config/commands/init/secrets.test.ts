import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { copyConfig } from "#config/commands/copy.ts";
import { loadConfig } from "#config/load.ts";
import { systemClock } from "#events";
import { createHost } from "#test/lab/host.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { login, newFile, run } from "./run.ts";

async function startBmc(name: string, password = login.password): Promise<number> {
  const host = createHost({ name, clock: systemClock });
  const bmc = await createRedfishBmc({ ...login, password, host, clock: systemClock, personality: "dell" });
  onTestFinished(() => bmc.close());
  return bmc.port;
}

/** A folder in which `init` runs without an option for the password. */
function site(text?: string, files: Record<string, string> = {}) {
  const file = newFile(text);
  const path = (name: string): string => join(dirname(file), name);
  for (const [name, content] of Object.entries(files)) writeFileSync(path(name), content, { mode: 0o600 });
  const init = (name: string, port: number, more: Parameters<typeof run>[2] = {}) =>
    run(file, port, { name, kind: "redfish", passwordEnv: undefined, add: readdirSync(path(".")).includes("lightsout.yaml"), ...more })
      .made;
  const read = (name: string): string => readFileSync(path(name), "utf8");
  return { file, path, init, read, written: (name: string) => parse(read("lightsout.yaml")).machines[name] };
}

const loginOf = (file: string, machine: string): string[] => {
  const { bmc } = loadConfig(file, { env: {} }).config.machines.find(({ name }) => name === machine);
  return [bmc.user, bmc.password.reveal()];
};

test("the password goes into a private file, which Git ignores and config copy takes along", async () => {
  const { file, init, path, read } = site(undefined, { ".gitignore": "*.db" });
  expect(await init("a", await startBmc("a"))).toMatchObject({ secretFiles: [path("bmc-password")], variables: [] });
  expect(read("lightsout.yaml")).not.toContain(login.password);
  expect(statSync(path("bmc-password")).mode & 0o777).toBe(0o600);
  expect(loginOf(file, "a")).toEqual([login.user, login.password]);

  writeFileSync(path("bmc-password.new"), "");
  const git = (...words: string[]): string => execFileSync("git", words, { cwd: path("."), encoding: "utf8", stdio: "pipe" });
  git("init");
  expect(git("status", "--short")).toBe("?? .gitignore\n?? lightsout.yaml\n");

  const folder = dirname(newFile());
  expect((await copyConfig({ config: file, folder }, {})).files).toContain("bmc-password");
  expect(loginOf(join(folder, "lightsout.yaml"), "a")).toEqual([login.user, login.password]);
});

test("a later run shares the file, and another password gets its own, readable for the group of the service", async () => {
  const { file, init, path, read, written } = site();
  await init("a", await startBmc("a"));
  expect(await init("b", await startBmc("b"), { env: {} })).not.toHaveProperty("secretFiles");
  expect(written("b").bmc.password).toBe(written("a").bmc.password);
  chmodSync(file, 0o640);
  await init("c", await startBmc("c", " an0ther $ "), { env: { BMC_PASSWORD: " an0ther $ " } });
  expect(read("bmc-password")).toBe(`${login.password}\n`);
  expect(loginOf(file, "c")[1]).toBe(" an0ther $ ");
  expect(statSync(path("bmc-password-2")).mode & 0o777).toBe(0o640);
  expect(read(".gitignore")).toBe("/bmc-password*\n");
});

test("a plan, a rejected password and an invalid name leave no file", async () => {
  const { init, path } = site();
  const port = await startBmc("a");
  await init("a", port, { plan: true });
  await expect(init("a", port, { env: { BMC_PASSWORD: "wr0ng" } })).rejects.toMatchObject({ code: "LO_BMC_AUTH" });
  await expect(init("Not a name", port)).rejects.toMatchObject({ code: "LO_CONFIG" });
  expect(readdirSync(path("."))).toEqual([]);
});

test("a typed password is saved, and Enter takes the saved one", async () => {
  const { file, init } = site();
  await init("a", await startBmc("a"), { env: {}, answers: ["y", "", login.password] });
  await init("b", await startBmc("b"), { env: {}, answers: ["y", "", ""] });
  expect(loginOf(file, "b")).toEqual([login.user, login.password]);
});

test("a site that uses the environment keeps it, and --password-file names an existing file", async () => {
  const { init, path, written } = site();
  await init("a", await startBmc("a"), { passwordEnv: "BMC_PASSWORD" });
  await init("b", await startBmc("b"));
  expect(written("b").bmc.password).toBe(`\${env:BMC_PASSWORD}`);
  expect(readdirSync(path("."))).toEqual(["lightsout.yaml"]);

  const port = await startBmc("c");
  await expect(init("c", port, { passwordFile: path("own/c") })).rejects.toThrow("own/c does not exist");
  mkdirSync(path("own"), { mode: 0o700 });
  writeFileSync(path("own/c"), login.password, { mode: 0o600 });
  await init("c", port, { passwordFile: path("own/c") });
  expect(written("c").bmc.password).toBe(`\${file:./own/c}`);
});

const shared = `{ kind: redfish, user: ${login.user}, password: "\${file:shared}" }`;
const other = `{ kind: redfish, user: other, password: "\${file:other}" }`;
const sibling = (pool: string): string => `machines:\n  a: { pool: ${pool}, bmc: { address: 10.0.10.1 } }\n`;

test.for([
  ["the defaults", `defaults: { bmc: ${shared} }\n${sibling("big")}`, { like: "a" }],
  ["the sibling's pool", `defaults: { bmc: ${other} }\npools: { big: { bmc: ${shared} } }\n${sibling("big")}`, { like: "a" }],
  ["the defaults, without --like", `defaults: { bmc: ${shared} }\n${sibling("big")}`, {}],
  ["the defaults, in a CSV file", `defaults: { bmc: ${shared} }\nmachines: ./machines.csv\n`, { like: "a" }],
] as const)("a new machine inherits its login from %s", async ([, text, flags]) => {
  const files = { shared: login.password, other: "0ther", next: "n3xt", "machines.csv": "name,pool,bmc.address\na,big,10.0.10.1\n" };
  const { file, init, read } = site(text, files);
  const { install } = await init("b", await startBmc("b"), { ...flags, user: undefined, env: {} });
  expect(install?.set.pool).toBe("like" in flags ? "big" : undefined);
  writeFileSync(file, read("lightsout.yaml").replace("file:shared", "file:next").replace(`user: ${login.user}`, "user: next"));
  expect(loginOf(file, "b")).toEqual(["next", "n3xt"]);
});
