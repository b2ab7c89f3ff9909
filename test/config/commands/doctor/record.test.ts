import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { record } from "#config/commands/doctor/record.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { secret } from "#test/adapters/power/configured.ts";
import { readingsOf } from "#test/adapters/power/redfish/all-readings.ts";
import { extended } from "#test/adapters/power/redfish/extended.ts";
import { replayed } from "#test/adapters/power/redfish/replayed.ts";
import { problem, readRecording, replayLogin } from "#test/lab/redfish-replay.ts";
import { listing, ref } from "#test/lab/redfish-samples.ts";

const log = "Managers/1/LogServices/Log/Entries";
const entry = (Id, Message, more = {}) => ({
  ...ref(`${log}/${Id}`),
  Id,
  Created: `2025-03-0${Id}T10:20:30Z`,
  Severity: "OK",
  Message,
  ...more,
});

/** Everything private has "zq" in it, or is an address of 10.44 or fd44. */
const planted = extended({
  "": { AccountService: ref("AccountService"), EventService: ref("EventService"), CertificateService: ref("CertificateService") },
  AccountService: { Accounts: ref("AccountService/Accounts"), LDAP: { ServiceAddresses: ["zqldap"] } },
  "AccountService/Accounts": listing("AccountService/Accounts/2"),
  "AccountService/Accounts/2": { UserName: "zqalice", RoleId: "Administrator" },
  "SessionService/Sessions": listing("SessionService/Sessions/zq1"),
  CertificateService: { CertificateString: "zqpem" },
  EventService: { Subscriptions: ref("EventService/Subscriptions"), SMTP: { ServerAddress: "zqmail", Password: "zqpw" } },
  "EventService/Subscriptions": listing("EventService/Subscriptions/1"),
  "EventService/Subscriptions/1": { Destination: "https://zqhook/zqtoken" },
  "Systems/1": {
    HostName: "zqhost.zqcorp.example",
    Name: "ZQHOST",
    AssetTag: "zqasset",
    BiosVersion: "1.2.3.4",
    Bios: ref("Systems/1/Bios"),
    Memory: ref("Systems/1/Memory/"),
    Storage: ref("Systems/1/Gone"),
    EthernetInterfaces: ref("Systems/1/Cards"),
    Boot: { BootSourceOverrideTarget: "None", BootSourceOverrideEnabled: "Disabled", HttpBootUri: "http://zqboot/zq.efi" },
    Actions: { "#ComputerSystem.Reset": { target: "https://10.44.0.9/redfish/v1/Systems/1/Actions/Reset" } },
    Oem: { Hpe: { PostState: "FinishedPost", Note: "ask zqbob", Peers: { "10.44.0.7": "zqpeer" }, Blob: ["zqblob"], ApiKey: "zqkey" } },
  },
  "Systems/1/Bios": { Attributes: { AdminName: "zqbios" } },
  "Systems/1/Memory": { ...listing("Systems/1/Memory/A 1"), "Members@odata.nextLink": "/redfish/v1/Systems/1/Memory/?$skip=1" },
  "Systems/1/Memory?$skip=1": listing("Systems/1/Memory/B1"),
  "Systems/1/Memory/A 1": { Status: { Health: "OK" } },
  "Systems/1/Memory/B1": { Name: "B1", SerialNumber: "M77", Status: { Health: "Critical" } },
  "Systems/1/Cards": listing("Systems/1/Cards/1"),
  "Systems/1/Cards/1": {
    MACAddress: "02:00:00:AA:BB:01",
    IPv4Addresses: [{ Address: "10.44.0.5" }],
    IPv6DefaultGateway: "fd44::1",
    Ethernet: { LLDPReceive: { SystemName: "zqswitch", ChassisId: "zqswitch" } },
    PSK: "zqpsk",
  },
  "Chassis/1": { Power: ref("Chassis/1/Power"), Location: { PostalAddress: { City: "zqcity" }, Contacts: [{ ContactName: "zqcarol" }] } },
  "Chassis/1/Power": { PowerControl: [{ PowerConsumedWatts: 212 }] },
  "Managers/1": {
    FirmwareVersion: "6.10.30.20",
    ServiceIdentification: "zqident",
    Name: "In ZQCORP.EXAMPLE, with zqnas:/zqiso of zqx.Example.Com",
    Description: `Reached at fd44:1::9, 010.044.000.008 and zqbmc.example.org with ${replayLogin.password}; see https://zqwiki/page`,
    LogServices: ref("Managers/1/LogServices"),
    NetworkProtocol: ref("Managers/1/NetworkProtocol"),
    Oem: { Acme: { Own: ref("Managers/1/Oem/Acme") } },
  },
  "Managers/1/Oem/Acme": { Anything: "zqoem", Level: 3, ActivationCode: "zqcode" },
  "Managers/1/NetworkProtocol": { FQDN: "zqilo", NTP: { NTPServers: ["zqntp"] }, SNMP: { CommunityStrings: ["zqsnmp"] } },
  "Managers/1/LogServices": listing("Managers/1/LogServices/Log"),
  "Managers/1/LogServices/Log": { Id: "Log", Entries: ref(log) },
  [log]: {
    Members: [
      entry("1", "Browser login: zqdave - 10.44.0.3(zqlaptop).", { MessageArgs: ["zqdave"], Username: "zqdave" }),
      entry("2", "The server was powered off by: Zqerin Zqsmith.", { Oem: { Acme: { Who: "zqerin" } } }),
      entry("3", "User zqfrank has powered on the server from zqdesk"),
      entry("4", "zqalice opened the console of zqhost at 10.44.0.4:443, IP:fd44::4, mail to zqgus@zqcorp.example"),
      entry("5", "zq-rack-7 and zqilo were pinged"),
      entry("6", "SNMP community set to zqpublic"),
      entry("7", "AC power lost."),
    ],
  },
});

async function recording(bmc = {}, resources = planted) {
  const source = await replayed(resources);
  const folder = mkdtempSync(join(tmpdir(), "lightsout-record-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [pin, port] = [source.bmc.fingerprint(), source.bmc.port];
  const login = { address: "127.0.0.1", user: replayLogin.user, password: secret };
  const machines = {
    "zq-rack-7": { bmc: { kind: "redfish", ...login, port, tls: { pin }, ...bmc } },
    old: { bmc: { kind: "ipmi", ...login, address: "127.0.0.2" } },
    desk: {},
  };
  const config = join(folder, "lightsout.yaml");
  writeFileSync(config, stringify({ http: { listen: "127.0.0.1:0" }, machines }), { mode: 0o600 });
  const { run } = await createRig({ hooks: { record: (asked) => record(asked, { PW: replayLogin.password, OTHER: "another" }) } });
  const file = join(folder, "bmc.json");
  const doctor = (target = file, names = ["zq-rack-7"], ...more) =>
    run("doctor", ...names, "--config", config, "--record", target, ...more);
  return { ...source, asked: source.bmc.requests, doctor, file, folder };
}

test("a replay of the recording gives the same readings, and nothing private is left", async () => {
  const { asked, doctor, file, power } = await recording();
  const { err, exit, out } = await doctor();
  expect({ exit, err }).toEqual({ exit: 0, err: "Reading the BMC of zq-rack-7, which can take minutes" });
  expect(out).toContain("Still included: serial numbers, uuids, MAC addresses");
  expect(asked.filter((one) => !one.startsWith("GET")).map((one) => one.replace(/\/\d+$/, ""))).toEqual([
    "POST /redfish/v1/SessionService/Sessions",
    "DELETE /redfish/v1/SessionService/Sessions",
  ]);
  expect(asked.filter((one) => /^GET.*(Sessions|Cert|Bios|Actions|Subscriptions\/)/.test(one))).toEqual([]);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(readFileSync(file, "utf8").match(/.*(zq|10\.0?44|fd44|replay-secret|Administrator).*/gi)).toBeNull();

  const saved = readRecording(file);
  expect(Object.keys(saved)).toEqual(["resources"]);
  expect(Object.keys(saved.resources)).toEqual(expect.arrayContaining(["/redfish/v1", "/redfish/v1/Systems/1/Memory?$skip=1"]));
  expect(saved.resources["/redfish/v1/Systems/1/Gone"]).toHaveProperty("error");
  const before = await readingsOf(power);
  expect(before).toMatchObject({
    watts: 212,
    macs: ["02:00:00:aa:bb:01"],
    identity: { serial: "SAMPLE0001" },
    hardware: { firmware: { bios: "1.2.3.4", bmc: "6.10.30.20" }, faults: [{ serial: "M77" }] },
  });
  expect(before.log.flatMap(({ power }) => power ?? [])).toEqual(["turned-off", "turned-on", "ac-lost"]);
  expect(await readingsOf((await replayed(saved)).power)).toEqual(before);
});

test("gzips a file that ends in .gz, trusts a certificate that is not pinned yet, and prints one document with --json", async () => {
  const { doctor, file } = await recording({ tls: undefined });
  const { out } = await doctor(`${file}.gz`, ["zq-rack-7"], "--json");
  const { length } = Object.keys(readRecording(`${file}.gz`).resources);
  expect(JSON.parse(out)).toMatchObject({ machine: "zq-rack-7", resources: length, unread: [], cutOff: 0 });
});

test("a system that is named after its host keeps its links", async () => {
  const named = JSON.parse(JSON.stringify(extended({ "Systems/1": { HostName: "zqhost" } })).replaceAll("Systems/1", "Systems/zqhost"));
  const { doctor, file } = await recording({}, named);
  await doctor();
  expect(readFileSync(file, "utf8")).not.toContain("zq");
  expect((await (await replayed(readRecording(file))).power.state()).state).toBe("on");
});

test("names what the BMC refuses, and records the rest", async () => {
  const { doctor, file, bmc } = await recording();
  bmc.intercept = ({ url }) => (url.pathname.endsWith("/Power") ? problem(403, "InsufficientPrivilege") : undefined);
  expect((await doctor()).out).toMatch(/Resources that the BMC did not return: 1\n.*Chassis\/1\/Power.*403/);
  expect(readRecording(file).resources).toHaveProperty(["/redfish/v1/Systems/1/Memory/B1"]);
});

test("ends at its limit if the links have no end", async () => {
  const { doctor, bmc } = await recording({}, extended({ "": { More: ref("More/0") } }));
  const padding = "x".repeat(500_000);
  bmc.intercept = ({ url }) => {
    const [, number] = /More\/(\d+)/.exec(url.pathname) ?? [];
    return number && { status: 200, body: { Next: ref(`More/${Number(number) + 1}`), padding } };
  };
  expect((await doctor()).out).toContain("has reached its limit: 1 more links");
});

test("replaces no file and follows no link to one, and then asks the BMC nothing", async () => {
  const { asked, doctor, file, folder } = await recording();
  writeFileSync(file, "mine");
  symlinkSync(join(folder, "elsewhere"), join(folder, "link"));
  expect(await doctor()).toMatchObject({ exit: 1, err: expect.stringContaining("already exists") });
  expect((await doctor(join(folder, "link"))).err).toContain("already exists");
  expect((await doctor(join(folder, "none", "bmc.json"))).err).toContain("cannot be written");
  expect([readFileSync(file, "utf8"), asked]).toEqual(["mine", []]);
});

test.each([
  [["old"], {}, 1, "only Redfish can be recorded, and its bmc is IPMI"],
  [["desk"], {}, 1, "it has no bmc"],
  [["nobody"], {}, 1, "nobody"],
  [[], {}, 2, "--record takes the name of one machine"],
  [["old", "desk"], {}, 2, "--record takes the name of one machine"],
  [["zq-rack-7"], { tls: { pin: "ab".repeat(32) } }, 1, "is pinned"],
  [["zq-rack-7"], { password: secret.replace("PW", "OTHER") }, 1, "rejected the login"],
])("writes nothing for %j with %j", async (names, bmc, exit, says) => {
  const { doctor, file } = await recording(bmc);
  expect(await doctor(file, names)).toMatchObject({ exit, err: expect.stringContaining(says) });
  expect(existsSync(file)).toBe(false);
});
