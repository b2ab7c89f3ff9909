import { chownSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createPinnedFetch } from "#adapters/http/pinned.ts";
import { tokenDigest } from "#adapters/http/token.ts";
import type { AuditPage, Question } from "#adapters/operator/port.ts";
import { personLink } from "#config/commands/person-link.ts";
import { loadConfig } from "#config/load.ts";
import { startServing } from "#config/serve/live-reload.ts";
import { isFromHost, withProof } from "#config/wire/host-proof.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { tokens } from "#test/adapters/http/rig.ts";

/** A site whose only token is that of Prometheus. */
function writeSite() {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-login-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "lightsout.yaml");
  const prometheus = { name: "prometheus", role: "viewer", sha256: tokenDigest("scrape") };
  const site = {
    http: { listen: "127.0.0.1:0", tls: "on", url: "https://lightsout.home.example", tokens: [prometheus] },
    people: { sam: { role: "admin" }, kim: { role: "operator" } },
    approvals: { fleet: "somebody-else" },
    machines: { one: { bmc: { kind: "none" } }, two: { bmc: { kind: "none" } } },
  };
  writeFileSync(file, JSON.stringify(site));
  return { file, folder, config: loadConfig(file, { env: {} }).config };
}

test("people without a token get their first link on the host, stay logged in, and cannot approve as each other", async () => {
  const { config, file } = writeSite();
  const start = () => startServing(config, { log: { fact: () => undefined, note: () => undefined } });
  let serving = await start();
  onTestFinished(() => serving.close());
  const env = { LIGHTSOUT_LISTEN: new URL(serving.lightsout.url).host };
  const { run } = await createRig({ hooks: { personLink: (asked) => personLink(asked, env) } });
  const pinned = createPinnedFetch(serving.lightsout.fingerprint ?? "");
  const browser = (cookie: string) => (path: string, body?: object) =>
    pinned(serving.lightsout.url + path, {
      headers: { cookie, origin: "https://lightsout.home.example", "content-type": "application/json" },
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });
  const logIn = async (name: string) => {
    const { err, out } = await run("login", "--browser", "--as", name, "--config", file);
    expect(out, err).toContain("█");
    const reply = await browser("")("/v1/session", { code: /^https:\/\/lightsout.home.example\/#login=(.+)$/m.exec(out)?.[1] });
    return browser(reply.headers.get("set-cookie")?.split(";")[0] ?? "");
  };
  const [sam, kim] = [await logIn("sam"), await logIn("kim")];
  expect((await run("login", "--browser", "--as", "prometheus", "--config", file)).err).toContain("prometheus is not listed in people");
  await serving.close();
  serving = await start();

  await sam("/v1/events", { type: "cold-start-requested", data: {} });
  const question = async () => ((await (await sam("/v1/questions")).json()) as { questions: Question[] }).questions[0];
  await expect.poll(question, { timeout: 50_000 }).toBeDefined();
  const { digest, nonce, run: id, step } = (await question()) ?? {};
  const approve = async (as: typeof sam) => (await as(`/v1/runs/${id}/decide`, { step, nonce, digest, approve: true })).status;
  expect(await approve(sam)).toBe(403);
  // This request comes from the service's own user on its host, as those of a proxy may.
  expect((await sam("/v1/people/kim/links", { proof: "guessed" })).status).toBe(403);
  expect(await approve(kim)).toBe(202);
  const { entries } = (await (await sam("/v1/audit?door=http")).json()) as AuditPage;
  expect(entries.flatMap(({ kind, what, who }) => (kind === "run" ? [] : `${who} ${what}`)).reverse()).toEqual([
    ...["local link-made", "sam login", "local link-made", "kim login"],
    ...["sam cold-start-requested", "sam refused", "sam refused", "kim approval-decided"],
  ]);

  await serving.replace({ ...config, people: { sam: { role: "admin", addresses: {} } } });
  await serving.replace(config);
  expect([(await sam("/v1/session")).status, (await kim("/v1/session")).status]).toEqual([200, 401]);
});

test("a proof counts for one person, for a moment, and not in another user's file", async () => {
  const { config, folder } = writeSite();
  const counts = (person: string, change: (path: string) => void = () => undefined) =>
    withProof(config, "sam", (proof) => {
      change(join(folder, readdirSync(folder).find((name) => name.includes("login")) ?? ""));
      return isFromHost(config, person, proof);
    });
  expect([await counts("sam"), await counts("kim"), await counts("sam", (path) => utimesSync(path, 0, 0))]).toEqual([true, false, false]);
  if (process.getuid?.() === 0) expect(await counts("sam", (path) => chownSync(path, 4242, 4242))).toBe(false);
  expect(readdirSync(folder)).toEqual(["lightsout.yaml"]);
});

test("the holder of a token makes, lists and revokes a link at the command line", async () => {
  const { run, served } = await createRig({ app: { tokens } });
  const cli = (...words: string[]) => run(...words, "--token", "viewer-token");
  expect(await run("login", "--browser")).toMatchObject({ exit: 4, err: expect.stringContaining("--as <person>") });
  expect((await cli("login", "--browser")).out).toContain(`\n${served.url}/#login=`);
  const [, id = ""] = /^(\w+) +viewer-name .* an unopened link$/m.exec((await cli("sessions")).out) ?? [];
  expect([(await cli("sessions", "revoke", id)).exit, (await cli("sessions", "revoke", id)).exit]).toEqual([0, 1]);
});
