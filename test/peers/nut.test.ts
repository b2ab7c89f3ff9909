// @module-tag peer

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createNut } from "#adapters/ups/nut.ts";
import { freePort } from "./free-port.ts";
import { peer } from "./peer.ts";

test.skipIf(!peer("upsd", "nut-server"))("reads mains, battery and failures from a real upsd", async () => {
  const folder = mkdtempSync(join(tmpdir(), "nut-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const port = await freePort();
  const write = (file: string, text: string) => writeFileSync(join(folder, file), text, { mode: 0o600 });
  const report = (status: string) =>
    write("eaton.seq", `ups.status: ${status}\nbattery.charge: 80\nbattery.runtime: 600\nups.load: 40\nups.realpower.nominal: 1500\n`);
  const start = (program: string, ...args: string[]) => {
    const env = { NUT_CONFPATH: folder, NUT_STATEPATH: folder, NUT_ALTPIDPATH: folder };
    // Debian's upsd in the PATH is a script that obeys /etc/nut.
    const child = spawn(`/lib/nut/${program}`, ["-F", "-u", userInfo().username, ...args], { env, stdio: "ignore" });
    const ended = once(child, "exit");
    const stop = async () => void (await Promise.all([ended, child.kill("SIGKILL")]));
    onTestFinished(stop);
    return stop;
  };
  write("ups.conf", "pollinterval = 1\n[eaton]\ndriver = dummy-ups\nport = eaton.seq\n");
  write("upsd.conf", `LISTEN 127.0.0.1 ${port}\nMAXCONN 32\n`);
  write("upsd.users", "");
  report("OL");
  const stopDriver = start("dummy-ups", "-a", "eaton");
  const stopServer = start("upsd");
  const reads = (name = "eaton") =>
    expect.poll(() => createNut({ name, server: "127.0.0.1", port }).read().catch(String), { timeout: 30_000, interval: 200 });

  await reads().toEqual({ status: ["OL"], charge: 80, runtimeMs: 600_000, watts: 600 });
  report("OB LB");
  await reads().toMatchObject({ status: ["OB", "LB"] });
  await reads("apc").toContain("ERR UNKNOWN-UPS");
  await stopDriver();
  await reads().toContain("ERR DRIVER-NOT-CONNECTED");
  await stopServer();
  await reads().toContain("ECONNREFUSED");
});
