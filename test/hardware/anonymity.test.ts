import { expect, test } from "vitest";
import { transcribedKinds } from "#adapters/power/transcript.ts";
import { Secret } from "#adapters/values.ts";
import { anonymise } from "#config/transcripts/anonymise/anonymise.ts";
import { anonymousFru, textsInFru } from "#config/transcripts/anonymise/fru.ts";
import { createStandIns } from "#config/transcripts/anonymise/private-values.ts";
import type { TestedBmc } from "#config/transcripts/recorder.ts";
import { systemClock, uuidByteOrders } from "#events";
import { steadyClock } from "#events/testing/mod.ts";
import { createHost } from "#test/lab/host.ts";
import { replayLogin, startReplay } from "#test/lab/redfish-replay.ts";
import { replay } from "./replay.ts";
import { commandFor, planted, startRig } from "./rig.ts";

const bare = (text: string): string => text.toLowerCase().replace(/[^a-z\d]/g, "");

/** The values that are in the text in any case and with any separators, also as hexadecimal bytes, or in FRU parts that belong together. */
function leaked(text: string, values: readonly string[]): string[] {
  const fru = [...text.matchAll(/"0a 11".*"status":0,"body":"..(\w+)"/g)].map(([, part]) => part).join("");
  const all = bare(text) + fru;
  return values.filter((value) => [bare(value), Buffer.from(value).toString("hex"), bare(btoa(value))].some((one) => all.includes(one)));
}

const identifiers = [
  ...Object.values(planted),
  ...uuidByteOrders(planted.uuid),
  planted.uuid.slice(9, 23),
  planted.uuid.slice(-12),
  "127.0.0.1",
];

test.concurrent.for(transcribedKinds)("a transcript of %s has no login, address or identity", async (kind, context) => {
  const { bmc, run } = await startRig(context, kind, { host: { power: "off" } });
  const ran = await run(["--yes"]);
  const tokens = bmc.requests.flatMap((request) => ("headers" in request ? (request.headers["x-auth-token"] ?? []) : []));
  context.expect(leaked(ran.text(), [...identifiers, ...new Set(tokens)])).toEqual([]);
  context.expect(ran.text()).not.toMatch(/digest|nonce|realm|authoriz|"06 3[bc]"|POST \S+Sessions/i);
  const identity = { serial: expect.stringMatching(/^\d[A-Z]\d[A-Z]{2}\d\d$/), uuid: expect.stringMatching(/^4c4c4544-/) };
  context.expect(ran.transcript().steps[0]?.expected).toMatchObject({ model: "Box1", ...identity });
  context.expect((await run(["--read-only"])).transcript().steps[0]?.expected).not.toEqual(ran.transcript().steps[0]?.expected);
});

test.concurrent("an IPMI log loses a kernel panic's text and a vendor's data", async (context) => {
  const record = (id: number, type: number, text: string) =>
    Buffer.concat([Buffer.from([0xff, 0xff, id, 0, type, 0x20, 0]), Buffer.from(text.padStart(11))]);
  const records = [record(1, 0xf0, "db-prod-7"), record(2, 0xc1, planted.serial)];
  const answers = ({ cmd, data, netFn }: { netFn: number; cmd: number; data: Buffer }) => {
    if (netFn === 0x0a && cmd === 0x40) return { completion: 0, data: Buffer.from("5102000010000000000000000000", "hex") };
    return netFn === 0x0a && cmd === 0x43 ? { completion: 0, data: records[data[2] === 1 ? 0 : 1] as Buffer } : undefined;
  };
  const ran = await (await startRig(context, "ipmi", { ipmi: { answers } })).run(["--read-only"]);
  context.expect(ran.out).toContain("entries read: 2");
  context.expect(leaked(ran.text(), ["db-prod-7", planted.serial])).toEqual([]);
});

test.concurrent("Redfish loses private values in paths, keys, headers, logs, errors and a vendor's data", async (context) => {
  const others = {
    host: "db-prod-7",
    stranger: "kowalski",
    unknownHost: "backup01.corp.example.net",
    v4: "10.20.30.40",
    v6: "fd12:3456:789a::17",
    asset: "ASSET-99812",
    part: "CN7475189K0042",
    otherUuid: "9f1c2d3e-4a5b-4c6d-8e7f-0123456789ab",
    otherMac: "3cec.ef11.2233",
    share: "s3cr3t-share",
  };
  const all = [...identifiers, ...Object.values(others), replayLogin.password];
  const prose = `${all.join(" ")} https://${others.unknownHost}/${others.share} (${planted.mac.replaceAll(":", "-").toUpperCase()})`;
  const link = (path: string) => ({ "@odata.id": path });
  const system = `/redfish/v1/Systems/${planted.serial}`;
  const chassis = `/redfish/v1/Chassis/${planted.mac.replaceAll(":", "")}_${others.part}`;
  const manager = `/redfish/v1/Managers/${others.otherUuid}`;
  const entry = (Id: string, Message: string) => ({ Id, Message, MessageArgs: all, Name: prose, Created: `2026-01-0${Id}T00:00:00Z` });
  const bmc = await startReplay({
    resources: {
      "/redfish/v1": {
        Systems: link("/redfish/v1/Systems"),
        Links: { Sessions: link("/redfish/v1/Sessions") },
        Vendor: "Dell",
        Name: prose,
      },
      "/redfish/v1/Systems": { Members: [link(`https://${others.v4}${system}`)] },
      [system]: {
        ...{ Id: planted.serial, SKU: planted.serial, UUID: planted.uuid.toUpperCase(), HostName: others.host, AssetTag: others.asset },
        ...{
          Manufacturer: "Dell Inc.",
          Model: `R750 ${planted.serial}`,
          Description: prose,
          PowerState: "Off",
          "@odata.etag": `"${planted.serial}"`,
        },
        Oem: { Dell: { Note: prose, LastStatus: prose, [others.unknownHost]: 1, [others.v4]: 1, [planted.serial]: 1, [others.host]: 1 } },
        Links: { Chassis: [link(chassis)], ManagedBy: [link(manager)] },
        LogServices: link(`${system}/Logs`),
        Actions: { "#ComputerSystem.Reset": { target: `${system}/Reset` } },
      },
      [chassis]: { Location: { PostalAddress: { Street: others.stranger } }, MACAddress: planted.mac },
      [manager]: { FirmwareVersion: "6.10.30.00", IPv6Addresses: [{ Address: others.v6 }] },
      [`${system}/Logs`]: { Members: [link(`${system}/Logs/Sel`)] },
      [`${system}/Logs/Sel`]: { Entries: link(`${system}/Logs/Sel/Entries`) },
      [`${system}/Logs/Sel/Entries`]: { Members: [entry("1", `The system was powered off by ${others.stranger}`), entry("2", prose)] },
    },
  });
  context.onTestFinished(() => bmc.close());
  bmc.wire(system, createHost({ name: "m1", clock: systemClock, power: "off" }));
  const error = { code: "Base.1.8.GeneralError", message: prose };
  const refusal = { status: 400, headers: { location: `https://[${others.v6}]${system}` }, body: { error } };
  bmc.intercept = ({ url }) => (url.pathname.endsWith("/Reset") ? refusal : undefined);
  const at = ["--kind", "redfish", "--port", String(bmc.port), "--pin", bmc.fingerprint(), "--user", replayLogin.user];
  const ran = await commandFor(context, at, steadyClock(150), replayLogin.password).run(["--yes"]);

  context.expect(ran.out).toContain("Wrote");
  context.expect(ran.results("identity", "event-log", "power-on")).toEqual(["passed", "passed", "failed"]);
  context.expect(leaked(ran.text(), all)).toEqual([]);
  context.expect(ran.text()).toContain("The system was powered off by _");
  context.expect(ran.transcript().product.firmware).toBe("6.10.30.00");
  context.expect(await replay(ran.transcript())).toEqual([]);
});

const nothing = { secrets: [], names: [], serials: [], uuids: [], macs: [] };

test("the service tag is known from Dell's UUID alone, and placeholders stay", () => {
  const standIns = createStandIns({ ...nothing, uuids: [uuidByteOrders(planted.uuid)[2] ?? ""] });
  expect(standIns.find(`idrac-${planted.serial.toLowerCase()}`, true)).toBe("serial");
  for (const uuid of ["03000200-0400-0500-0006-000700080009", "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF"])
    expect(standIns.uuid(uuid)).toBe(uuid);
  expect(standIns.serial("To be filled by O.E.M.")).toBe("To be filled by O.E.M.");
});

test.for([
  ["BCD", "43123456", /^\d{6}$/],
  ["six bits", "8329dca6", /^[A-Z]{4}$/],
] as const)("a FRU's serial in %s is replaced, and its asset tag is removed", ([, serial, form]) => {
  const fields = `c24142c24344c0c0${serial}c3544147c1`;
  const image = Buffer.from(`01000000010000fe${`010319${fields}`.padEnd(48, "0")}`, "hex");
  const [before, after] = [textsInFru(image), textsInFru(anonymousFru(image, createStandIns(nothing)))];
  expect(before).toEqual(["AB", "CD", "", "", expect.stringMatching(form), "TAG"]);
  expect(after).toEqual(["AB", "CD", "", "", expect.stringMatching(form), ""]);
  expect(after[4]).not.toBe(before[4]);
});

test("there is no transcript if a private value remains", () => {
  const bmc = { kind: "ipmi", address: "bmc", user: "oper", password: new Secret("pa55-w0rd") } as TestedBmc;
  const traffic = [{ at: 1, request: "06 01", body: "", answer: { status: 0, body: Buffer.from("pa55-w0rd").toString("hex") } }];
  expect(() => anonymise({ steps: [], power: [], secrets: [], traffic }, { source: "test-bmc", bmc })).toThrow(
    "a secret could not be removed",
  );
});
