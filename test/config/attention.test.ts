import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { TalosMachines } from "#adapters/os/port.ts";
import type { Snapshots } from "#adapters/snapshots/port.ts";
import { expiringLogins, missingSnapshots, refusedConfiguration } from "#config/wire/attention.ts";
import { lightsout } from "#events";
import { createFakeTime } from "#events/testing/mod.ts";
import { kubeconfig } from "#test/lab/kube-api.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";

const hourMs = 3_600_000;

test("a missing snapshot needs a person until this site has one", async () => {
  const clock = createFakeTime().clock();
  onTestFinished(() => clock.kill());
  const kept: { name: string; at: number }[] = [];
  const list = async () => kept as unknown as Awaited<ReturnType<Snapshots["list"]>>;
  const config = { site: "lab", snapshots: { schedule: "0 3 * * *" }, timezone: "UTC" } as Parameters<typeof missingSnapshots>[0];
  const find = missingSnapshots(config, { list } as Snapshots, clock);
  // Nothing was due since it began.
  expect(await find()).toEqual([]);
  await clock.sleep(30 * hourMs);
  expect(await find()).toMatchObject([{ kind: "snapshots", what: "No etcd snapshot has been taken since Lightsout started" }]);
  kept.unshift({ name: "hall-2026-11-28T03-00-00Z-cp-01.db", at: clock.now() });
  await clock.sleep(2 * hourMs);
  expect(await find()).toMatchObject([{ kind: "snapshots" }]);
  kept.unshift({ name: "lab-2026-11-28T05-00-00Z-cp-01.db", at: clock.now() });
  await clock.sleep(2 * hourMs);
  expect(await find()).toEqual([]);
});

test("a changed configuration that cannot be used needs a person, with the reason", () => {
  expect(refusedConfiguration(undefined)).toEqual([]);
  expect(refusedConfiguration({ why: "line 3: no such key" })).toMatchObject([
    { why: "line 3: no such key", commands: [lightsout("config check")] },
  ]);
  expect(refusedConfiguration({ why: "it lacks 300 machines", accept: "3f9c2a77b1d0" })).toMatchObject([
    { commands: [lightsout("config check"), lightsout("config accept", "3f9c2a77b1d0")] },
  ]);
});

test("a login that expires is reported a month before, and is urgent in the last days", async () => {
  const clock = createFakeTime().clock();
  onTestFinished(() => clock.kill());
  let expiresAt = clock.now() + 31 * 24 * hourMs;
  const machines = { credential: () => ({ expiresAt }) } as unknown as TalosMachines;
  const find = expiringLogins({ talos: { talosconfig: "talosconfig" } } as Parameters<typeof expiringLogins>[0], machines, clock);
  expect(await find()).toEqual([]);
  await clock.sleep(2 * 24 * hourMs);
  expect(await find()).toMatchObject([{ kind: "certificate", subject: "talosconfig", severity: "normal" }]);
  await clock.sleep(27 * 24 * hourMs);
  expect(await find()).toMatchObject([{ severity: "urgent", hands: expect.stringContaining("config new") }]);
  await clock.sleep(3 * 24 * hourMs);
  // program("talosctl", "config", "new") needs a login that works.
  expect(await find()).toMatchObject([{ hands: expect.stringContaining("--with-secrets") }]);
  expiresAt += 365 * 24 * hourMs;
  await clock.sleep(2 * hourMs);
  expect(await find()).toEqual([]);
});

test.each([
  ["system:serviceaccount:kube-system:lightsout", /^Renew it/],
  ["alice", /^Replace the file/],
])("the token of %s in a kubeconfig is reported a month before its end, until the file is renewed", async (sub, hands) => {
  const clock = createFakeTime().clock();
  const folder = mkdtempSync(join(tmpdir(), "login-"));
  onTestFinished(() => {
    clock.kill();
    rmSync(folder, { recursive: true });
  });
  const file = join(folder, "kubeconfig");
  const { ca } = createLabCertificate("api");
  const write = (days: number) => {
    const claims = Buffer.from(JSON.stringify({ sub, exp: (clock.now() + days * 24 * hourMs) / 1000 })).toString("base64url");
    writeFileSync(file, kubeconfig("https://127.0.0.1:1", ca, `head.${claims}.signature`));
  };
  write(31);
  const find = expiringLogins({ cluster: { kubeconfig: file } }, {} as TalosMachines, clock);
  expect(await find()).toEqual([]);
  await clock.sleep(25 * hourMs);
  const commands = [lightsout("init", undefined, "--cluster"), lightsout("doctor")];
  expect(await find()).toMatchObject([
    { kind: "certificate", subject: "kubeconfig", severity: "normal", hands: expect.stringMatching(hands), commands },
  ]);
  write(365);
  expect(await find()).toEqual([]);
});
