import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkCluster } from "#config/commands/doctor/cluster.ts";
import { makeAccount } from "#config/commands/init/cluster/account.ts";
import { parseConfig } from "#config/load.ts";
import { systemClock } from "#events";
import { createKubeApi } from "#test/lab/kube-api.ts";
import type { KubeObject } from "#test/lab/kube-objects.ts";

const dayMs = 86_400_000;

async function start(options: { granted?: string[]; maxTokenSeconds?: number } = {}) {
  let aheadMs = 0;
  const clock = { ...systemClock, now: () => Date.now() + aheadMs };
  const api = await createKubeApi({ hosts: [], clock, granted: [], ...options });
  const folder = mkdtempSync(join(tmpdir(), "account-"));
  onTestFinished(async () => {
    await api.close();
    rmSync(folder, { recursive: true });
  });
  const configOf = (keys: object = {}) => {
    const written = { cluster: { kubeconfig: "./lightsout.kubeconfig" }, machines: { w1: { serial: "CZC1" } }, ...keys };
    return parseConfig(JSON.stringify(written), { file: "lightsout.yaml", folder, env: {} });
  };
  const run = async (answer: string | undefined, keys?: object, admin = api.kubeconfig) => {
    const said: string[] = [];
    const ask = async () => answer ?? "";
    const asked = { say: (line: string) => void said.push(line), terminal: answer === undefined ? undefined : { ask, askSecret: ask } };
    const made = await makeAccount({ asked, admin: { text: admin }, folder, config: keys && configOf(keys), clock });
    return { ...made, said: said.join("\n") };
  };
  const problems = async (keys?: object) =>
    (await checkCluster(configOf(keys), { withinMs: 10_000, now: clock.now })).findings.filter(
      ({ name, result }) => result !== "ok" && name !== "clock",
    );
  const writes = () => api.requests.filter(({ method, path }) => method !== "GET" && !path.includes("selfsubject"));
  const pass = (days: number) => {
    aheadMs += days * dayMs;
  };
  return { api, folder, file: join(folder, "lightsout.kubeconfig"), run, problems, writes, pass };
}

test.each(["n", undefined])("without a yes (%s) nothing changes anywhere, and the commands are printed", async (answer) => {
  const { folder, run, writes } = await start();
  const { said, ...made } = await run(answer);
  expect(made).toEqual({ did: "declined" });
  expect(said).toMatch(
    /create ServiceAccount kube-system\/lightsout.*nodes: get, list, watch, patch.*apply -f \S+rbac.yaml.*create token/s,
  );
  expect([writes(), readdirSync(folder)]).toEqual([[], []]);
});

test("after a yes the login has what doctor wants, is private and ignored by git, and a second run does nothing", async () => {
  const { file, folder, problems, run, writes } = await start();
  writeFileSync(join(folder, ".gitignore"), "notes");
  const { said, ...made } = await run("y");
  expect(made).toEqual({ did: "made", kubeconfig: "./lightsout.kubeconfig" });
  expect(await problems()).toEqual([]);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(said).not.toContain(/token: (\S+)/.exec(readFileSync(file, "utf8"))?.[1]);
  execFileSync("git", ["init", "-q"], { cwd: folder });
  expect(String(execFileSync("git", ["check-ignore", "notes", "lightsout.kubeconfig"], { cwd: folder }))).toBe(
    "notes\nlightsout.kubeconfig\n",
  );
  const { length } = writes();
  expect(await run("y")).toMatchObject({ did: "kept", kubeconfig: "./lightsout.kubeconfig" });
  expect(writes()).toHaveLength(length);
});

test("it says the date that the API server has granted", async () => {
  const { run } = await start({ maxTokenSeconds: 2 * 86_400 });
  const { said } = await run("y");
  expect(said).toContain(`expires on ${new Date(Date.now() + 2 * dayMs).toISOString().slice(0, 10)}`);
  expect(said).toContain("--service-account-max-token-expiration");
});

test.each([3, 8])("a run that breaks at its write %i is completed by the next", async (at) => {
  const { api, problems, run, writes } = await start();
  api.intercept(() => (writes().length >= at ? { code: 500, body: {} } : undefined));
  expect(await run("y")).toEqual({ did: "failed", error: expect.stringContaining("HTTP 500"), said: expect.stringContaining("kubectl") });
  api.intercept(undefined);
  expect(await run("y")).toMatchObject({ did: "made" });
  expect(await problems()).toEqual([]);
});

test("a manifest that a person has applied keeps their rules, and gets those that it lacks", async () => {
  const { api, problems, run, writes } = await start({ granted: ["rbac.yaml"] });
  const role = api.object("clusterroles", "lightsout") as KubeObject & { rules: object[] };
  const theirs = { apiGroups: ["apps"], resources: ["daemonsets"], verbs: ["list"] };
  api.put("clusterroles", { ...role, rules: [theirs, ...role.rules.slice(1)] } as KubeObject);
  expect((await run("y")).said).toMatch(/add to ClusterRole lightsout\n +nodes: get, list, watch, patch\n +write a token/);
  expect(writes()).toHaveLength(2);
  expect(api.object("clusterroles", "lightsout")).toMatchObject({ rules: expect.arrayContaining([theirs]) });
  expect(await problems()).toEqual([]);
});

test("a site that needs more rights gets them, and keeps its login", async () => {
  const { file, problems, run } = await start();
  await run("y");
  const [before, keys] = [readFileSync(file, "utf8"), { serving: "approve" }];
  expect(await problems(keys)).toMatchObject([{ name: "permissions" }]);
  await run("y", keys);
  expect([await problems(keys), readFileSync(file, "utf8")]).toEqual([[], before]);
});

test.each([340, 400])("after %i days doctor names the command, which renews the login and keeps the rest of its file", async (days) => {
  const { file, pass, problems, run } = await start();
  await run("y");
  writeFileSync(file, `# mine\n${readFileSync(file, "utf8")}`);
  pass(days);
  expect((await problems())[0]).toMatchObject({ name: "kubeconfig", todo: expect.stringMatching(/^Renew.*: lightsout init --cluster$/) });
  expect(await run("y", {})).toMatchObject({ did: "made", said: expect.stringContaining("renew the token") });
  expect(await problems()).toEqual([]);
  expect(readFileSync(file, "utf8")).toMatch(/^# mine/);
});

test.each([0o640, 0o644])("a renewed login keeps its owner, its group and the mode %i", async (mode) => {
  const { file, pass, run } = await start();
  await run("y");
  chmodSync(file, mode);
  if (process.getuid?.() === 0) chownSync(file, 0, 4242);
  const before = statSync(file);
  pass(340);
  expect(await run("y", {})).toMatchObject({ did: "made" });
  expect(statSync(file)).toMatchObject({ uid: before.uid, gid: before.gid, mode: before.mode });
});

test("a login whose account was deleted is made again", async () => {
  const { api, problems, run } = await start();
  await run("y");
  api.remove("serviceaccounts", "lightsout", "kube-system");
  await run("y");
  expect(await problems()).toEqual([]);
});

test("the login of a person, or of another cluster, is never overwritten", async () => {
  const [{ api, file, folder, run }, other] = [await start(), await start()];
  writeFileSync(join(folder, "kubeconfig"), api.kubeconfig);
  expect(await run("y", { cluster: { kubeconfig: "./kubeconfig" } })).toMatchObject({ kubeconfig: "./lightsout.kubeconfig" });
  expect(readFileSync(join(folder, "kubeconfig"), "utf8")).toBe(api.kubeconfig);
  await expect(run("y", {}, other.api.kubeconfig)).rejects.toThrow(`is for the cluster at ${api.url}`);
  writeFileSync(file, api.kubeconfig);
  await expect(run("y")).rejects.toThrow("was not overwritten");
  expect(other.writes()).toEqual([]);
});

test("somebody who may not create roles is told that it takes an administrator", async () => {
  const { api, run } = await start();
  api.deny("patch", "clusterroles");
  expect(await run("y")).toMatchObject({ did: "failed", error: expect.stringMatching(/ClusterRole lightsout.*administrator/) });
});
