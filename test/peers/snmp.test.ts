// @module-tag peer

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { mainsPermit, openOutlet, outletContract, outletSecret, secretReference } from "#test/contracts/outlet.ts";
import { failure } from "#test/contracts/power/rig.ts";
import { eventually } from "#test/eventually.ts";
import { startOutlets } from "#test/lab/outlets.ts";
import { freePort } from "./ipmi-rig.ts";
import { peer } from "./peer.ts";

const [snmpd, snmpget, snmpset] = [peer("snmpd"), peer("snmpget", "snmp"), peer("snmpset", "snmp")];
const rpdu2 = ".1.3.6.1.4.1.318.1.1.26";

/** The two outlets of an APC, as a script for the `pass` of snmpd.conf(5). Each has a file with the commands that it has got. */
const apc = (folder: string) => `#!/bin/sh
outlet=${folder}/outlet\${2##*.}
case "$1 $2" in
"-g ${rpdu2}.2.1.9.1") printf '%s\\nstring\\nZA1234000001\\n' $2;;
"-g ${rpdu2}.9.2.3.1.5."[12]) printf '%s\\ninteger\\n' $2; if [ "$(tail -n 1 $outlet)" = 2 ]; then echo 1; else echo 2; fi;;
"-s ${rpdu2}.9.2.4.1.5."[12]) echo $4 >> $outlet;;
-s*) echo not-writable;;
esac
`;

describe.skipIf(!snmpd)("our client drives Net-SNMP's snmpd, which stands for an APC", () => {
  let [folder, port] = ["", 0];
  let stop: () => Promise<unknown>;
  const files = () => [1, 2].map((outlet) => join(folder, `outlet${outlet}`));
  const keys = (index: number) => ({ kind: "apc", address: "127.0.0.1", port, outlet: index + 1 });
  const orders = () => files().map((file) => [...readFileSync(file, "utf8").replaceAll("\n", "")].map((command) => command === "1"));
  const rig = (login: (secret: string) => object) => async () => {
    for (const file of files()) writeFileSync(file, "");
    return { id: "ZA1234000001", orders, keys: (index: number, secret: string) => ({ ...keys(index), ...login(secret) }) };
  };

  beforeAll(async () => {
    [folder, port] = [mkdtempSync(join(tmpdir(), "snmpd-")), await freePort()];
    for (const file of files()) writeFileSync(file, "");
    writeFileSync(join(folder, "apc.sh"), apc(folder), { mode: 0o755 });
    const users = ["SHA", "SHA-256", "MD5"].flatMap((hash) => [`createUser ${hash} ${hash} "${outletSecret}" AES`, `rwuser ${hash} priv`]);
    const lines = [`rwcommunity "${outletSecret}" 127.0.0.1`, "rocommunity reader 127.0.0.1", ...users, `pass ${rpdu2} ${folder}/apc.sh`];
    writeFileSync(join(folder, "pdu.conf"), `${lines.join("\n")}\n`);
    const options = ["-f", "-C", "-c", join(folder, "pdu.conf"), "-I", "pass,vacm_conf,usmConf", `udp:127.0.0.1:${port}`];
    const child = spawn(snmpd ?? "", options, { env: { SNMP_PERSISTENT_DIR: folder, MIBS: "", PATH: "/usr/bin:/bin" }, stdio: "ignore" });
    const ended = once(child, "exit");
    stop = () => Promise.all([ended, child.kill("SIGKILL")]);
    await eventually(() => openOutlet({ ...keys(0), community: secretReference }).state());
  });
  afterAll(async () => {
    await stop();
    rmSync(folder, { recursive: true });
  });

  const byCommunity = rig((community) => ({ community }));
  outletContract("snmpd, v2c", byCommunity);
  outletContract(
    "snmpd, v3",
    rig((password) => ({ user: "SHA", password })),
  );

  it.each([
    ["SHA-256", "sha256"],
    ["MD5", "md5"],
  ])("logs in with %s", async (user, auth) => {
    await byCommunity();
    expect((await openOutlet({ ...keys(0), user, auth, password: secretReference }).state()).state).toBe("on");
  });

  it("names the login when the user is unknown, and when the community may only read", async () => {
    await byCommunity();
    expect(await failure(openOutlet({ ...keys(0), user: "nobody", password: secretReference }).state())).toMatchObject({
      code: "LO_BMC_AUTH",
    });
    const reader = openOutlet({ ...keys(0), community: secretReference }, { secret: "reader" });
    const refusal = { code: "LO_BMC_REFUSED", effect: "none", hint: expect.stringContaining("has write access") };
    expect(await failure(reader.off(mainsPermit("mains-off")))).toMatchObject(refusal);
  });
});

describe.skipIf(!snmpget || !snmpset)("snmpget and snmpset drive our PDU simulator", () => {
  const v2c = ["-v2c", "-c", outletSecret];
  const v3 = ["-v3", "-l", "authPriv", "-u", "lightsout", "-a", "SHA", "-A", outletSecret, "-x", "AES", "-X", outletSecret];

  it.each([
    ["apc", v2c, `${rpdu2}.9.2.4.1.5.2`, "2", `${rpdu2}.9.2.3.1.5.2`, ["2", "1"]],
    ["apc", v3, `${rpdu2}.9.2.4.1.5.2`, "2", `${rpdu2}.9.2.3.1.5.2`, ["2", "1"]],
    ["apc-rpdu", v2c, ".1.3.6.1.4.1.318.1.1.12.3.3.1.1.4.2", "2", ".1.3.6.1.4.1.318.1.1.12.3.5.1.1.4.2", ["1", "2"]],
    ["raritan", v2c, ".1.3.6.1.4.1.13742.6.4.1.2.1.2.1.2", "0", ".1.3.6.1.4.1.13742.6.4.1.2.1.3.1.2", ["7", "8"]],
  ] as const)("%s %#: switches outlet 2 off", async (kind, login, command, off, state, states) => {
    const { close, port, relays } = await startOutlets(kind, [undefined, undefined], { password: outletSecret });
    onTestFinished(close);
    const run = async (program = "", ...rest: string[]) =>
      (await promisify(execFile)(program, [...login, "-m", "", "-Oqv", `127.0.0.1:${port}`, ...rest])).stdout.trim();
    const before = await run(snmpget, state);
    await run(snmpset, command, "i", off);
    expect([before, await run(snmpget, state)]).toEqual(states);
    expect(relays.map(({ orders }) => orders)).toEqual([[], [false]]);
  });
});
