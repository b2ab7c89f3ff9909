import { chmodSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createPassword } from "#adapters/power/password.ts";
import { parseConfig } from "#config/load.ts";
import { createPowers } from "#config/wire/powers.ts";
import { type Clock, type DeviceError, explain, systemClock } from "#events";
import { eventually } from "#test/eventually.ts";
import { createAmtBmc } from "#test/lab/amt-bmc.ts";
import { createHost, type Host } from "#test/lab/host.ts";
import { createIpmiBmc } from "#test/lab/ipmi-bmc.ts";
import { createPikvm } from "#test/lab/pikvm.ts";
import { createProxmox } from "#test/lab/proxmox.ts";
import { createRedfishBmc } from "#test/lab/redfish-bmc.ts";
import { createWolCard } from "#test/lab/wol.ts";
import { permitFor } from "./ipmi/rig.ts";

const minutes = 60_000;
type About = { host: Host; clock: Clock; user: string; password: string };
type Device = { port: number; close(): Promise<void>; changePassword?(next: string): void; failedLogins?(): number };

async function redfish(about: About): Promise<Device> {
  const bmc = await createRedfishBmc({ ...about, personality: "dell" });
  let failed = 0;
  bmc.intercept = ({ body, headers: { authorization }, path }) => {
    // The service root needs no login.
    if (path === "/redfish/v1/") return undefined;
    const given = authorization ? atob(authorization.slice(6)).split(":")[1] : (body as { Password?: string } | undefined)?.Password;
    if (given !== undefined && given !== about.password) failed += 1;
    return undefined;
  };
  return { ...bmc, failedLogins: () => failed };
}

const kinds = {
  redfish: ["kind: redfish", redfish],
  basic: ["kind: redfish, auth: basic", redfish],
  ipmi: ["kind: ipmi", createIpmiBmc],
  amt: ["kind: amt", createAmtBmc],
  pikvm: ["kind: redfish", createPikvm],
  proxmox: ["kind: proxmox, vmid: 100", (about: About) => createProxmox(Object.assign(about, { hosts: [about.host] }))],
  wol: [`kind: wol, secureOn: "\${file:m1}"`, createWolCard],
} as const;

/** A device whose password is in a folder that is laid out like a mounted Secret. */
async function start(kind: keyof typeof kinds, password = "old-secret") {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-password-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "m1");
  let versions = 0;
  const swap = (content: string): void => {
    const version = `..${versions++}`;
    mkdirSync(join(folder, version), 0o700);
    writeFileSync(join(folder, version, "m1"), content, { mode: 0o600 });
    symlinkSync(version, join(folder, "..next"));
    renameSync(join(folder, "..next"), join(folder, "..data"));
    utimesSync(file, 1, 1);
  };
  symlinkSync("..data/m1", file);
  swap(password);

  const time = { skipped: 0 };
  const clock = { ...systemClock, mono: () => systemClock.mono() + time.skipped };
  const about = { host: createHost({ name: "m1", clock }), clock, user: "me@pve!power", password };
  const [keys, simulate] = kinds[kind];
  const device: Device = await simulate(about);
  onTestFinished(() => device.close());
  const text = `defaults: {bmc: {user: "${about.user}", password: "\${file:<name>}", spacing: 1ms}}
machines: {m1: {macs: ["${about.host.macs[0]}"], bmc: {${keys}, address: 127.0.0.1, port: ${device.port}}}}`;
  const { machines } = parseConfig(text, { file: "lightsout.yaml", folder, env: {} });
  const os = { signsOfLife: async () => [{ service: "talos", answered: false }] } as never;
  const powers = createPowers({ machines, clock, os, pins: { get: () => undefined, set: () => undefined } });
  onTestFinished(() => powers.close());
  const power = powers.of("m1");
  const works = (): Promise<boolean> =>
    power.state().then(
      () => true,
      () => false,
    );
  const rotate = (next: string): void => {
    about.password = next;
    // An idle IPMI session is dropped without waiting for a timeout.
    time.skipped += minutes;
    device.changePassword?.(next);
  };
  await power.state();
  return { device, file, power, rotate, swap, time, works };
}

describe.each([
  ["redfish", 1],
  ["basic", 1],
  ["ipmi", 2],
  ["amt", 2],
  ["pikvm", undefined],
  ["proxmox", undefined],
] as const)("%s", (kind, failures) => {
  test("no read fails if the file changes first, and each rotation costs one login", async () => {
    const { device, rotate, swap, works } = await start(kind);
    for (const next of ["second-secret", "third", "fourth-secret"]) {
      swap(`${next}\n`);
      expect(await works()).toBe(true);
      rotate(next);
      expect(await Promise.all([works(), works(), works()])).toEqual([true, true, true]);
    }
    expect(device.failedLogins?.()).toBe(failures && 3);
  });

  test("logins pause until the file follows the BMC, and then work at once", async () => {
    const { device, rotate, swap, time, works } = await start(kind);
    rotate("new-secret");
    expect(await Promise.all([works(), works(), works()])).toEqual([false, false, false]);
    time.skipped += 600 * minutes;
    expect(await works()).toBe(false);
    swap("new-secret");
    expect([await works(), device.failedLogins?.()]).toEqual([true, failures && failures + 1]);
  });

  test("a write that stalls halfway causes no third failure", async () => {
    const { device, rotate, swap, time, works } = await start(kind);
    rotate("new-secret");
    for (const part of ["", "n", "new", "new-sec"]) {
      swap(part);
      expect(await works()).toBe(false);
    }
    swap("new-secret");
    time.skipped += minutes;
    expect([await works(), device.failedLogins?.()]).toEqual([true, failures && 2]);
  });
});

test("a file that cannot be used costs no login, and the error says why", async () => {
  const { device, file, power, rotate, swap, works } = await start("ipmi");
  const why = (): Promise<unknown> => power.state().catch((error: DeviceError) => explain(error));
  rotate("new-secret");
  await works();
  rmSync(join(file, "../..data"));
  expect(await why()).toContain("does not exist");
  swap("x".repeat(21));
  expect(await why()).toContain("20 bytes");
  swap("new-secret");
  chmodSync(file, 0o666);
  expect(await why()).toContain("can be changed by");
  chmodSync(file, 0o600);
  const now = vi.spyOn(Date, "now").mockReturnValue(2500);
  expect(await why().finally(() => now.mockRestore())).toContain("has just changed");
  swap("\uFEFFnew-secret\r\n");
  expect([await works(), device.failedLogins?.()]).toEqual([true, 2]);
});

test("Wake-on-LAN sends the SecureOn password that the file has now", async () => {
  const { device, power, swap } = await start("wol", "1.2.3.4");
  swap("5.6.7.8");
  await power.on(permitFor("m1", "power-on"));
  const { packets } = device as Awaited<ReturnType<typeof createWolCard>>;
  await eventually(() => expect(packets[0]?.subarray(-4).join(".")).toBe("5.6.7.8"));
});

test.each([
  ["a file", { value: "new" }],
  ["the environment", undefined],
])("a rejected password from %s is retried after 1, 5 and 15 minutes, then hourly", (_, file) => {
  let minute = 0;
  const password = createPassword({ password: "new", rereadPassword: () => file, clock: { ...systemClock, mono: () => minute * minutes } });
  const tried: number[] = [];
  for (password.rejected(); minute < 210; minute += 1) {
    if (!password.mayRetry()) continue;
    tried.push(minute);
    password.rejected();
  }
  expect(tried).toEqual([1, 6, 21, 81, 141, 201]);
});

test("the old password returns if a damaged datagram caused the switch", () => {
  let now = 0;
  const password = createPassword({
    password: "old",
    rereadPassword: () => ({ value: "new" }),
    clock: { ...systemClock, mono: () => now },
  });
  password.doubted();
  password.rejected();
  expect([password.mayRetry(), password.current()]).toEqual([false, "new"]);
  now += minutes;
  expect([password.mayRetry(), password.current()]).toEqual([true, "old"]);
});
