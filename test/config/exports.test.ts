import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { checkFile } from "#config/commands/check/check.ts";
import { checkConfig } from "#config/commands/doctor/configuration.ts";
import { withEntry } from "#config/commands/init/edit.ts";
import { withInserted } from "#config/commands/init/insert.ts";
import { loadConfig, parseConfig } from "#config/load.ts";
import { withMachineCsv } from "#config/schema/machines-csv.ts";
import { placed } from "#config/schema/problem.ts";
import { loadForStart } from "#config/serve/start.ts";

const folder = mkdtempSync(join(tmpdir(), "lightsout-exports-"));
afterAll(() => rmSync(folder, { recursive: true }));
const file = join(folder, "lightsout.yaml");
const env = { PW: "hunter2" };

function load(csv: string | Uint8Array, yaml = "") {
  writeFileSync(file, `${yaml}\nmachines: ./machines.csv\n`, { mode: 0o600 });
  writeFileSync(join(folder, "machines.csv"), csv, { mode: 0o600 });
  return loadConfig(file, { env });
}
const machines = (csv: string | Uint8Array, yaml?: string) => load(csv, yaml).config.machines;
const warnings = (csv: string, yaml?: string) =>
  load(csv, yaml).warnings.map((one) => `${placed(one)} → ${one.fix}`.replace(`${folder}/`, ""));

const clean = "name,role,rack,serial,address\ncp-1,control-plane,Büro 1,0012,10.0.0.1\ngpu-1,worker,,GN2,\n";
const withBmcs = `defaults: { bmc: { kind: redfish, user: u, password: "\${env:PW}" } }`;

const netbox = `Name,Status,Tenant,Site,Location,Rack,Role,Manufacturer,Type,IP Address,ID,Tenant Group,Serial number,Asset tag,Region,Site Group,Parent Device,Position (Device Bay),Position,Rack face,Latitude,Longitude,Airflow,IPv4 Address,IPv6 Address,OOB IP,Cluster,Virtual Chassis,VC Position,VC Priority,Description,Config Template,Comments,Contacts,Tags,Created,Last updated,Owner,U Height,Platform,Console ports,Power ports,Power outlets,Interfaces,Device bays\r
CP-1,Active,,Hall,,Büro 1,K8s Control Plane,Dell,R640,fd00::1/64,7,,0012,A7,,,,,4,Front,,,,10.0.0.1/24,fd00::1/64,10.9.0.1/24,prod,,,,,,"Two\r\nlines, ""quoted""",,"a,b",2026-01-01T00:00:00+00:00,,,1,Talos,0,2,0,4,0\r
gpu-1,Active,,Hall,,,Server,Dell,R760,,8,,GN2,,,,,,,,,,,,,,,,,,,,,,,,,,2,Talos,0,2,0,4,0\r
`;
const nautobot = `\uFEFFname,display,id,object_type,natural_slug,face,serial,asset_tag,position,device_type__model,status__name,role__name,platform__name,location__name,rack__name,rack__rack_group__name,primary_ip4__parent__namespace__name,primary_ip4__host,primary_ip6__host,tags,cf_gpus,cf_warranty
cp-1,cp-1,6513270e-269e-4d37-b2a7-4de452e6b438,dcim.device,cp-1_6513,front,0012,NULL,4,R640,Active,controlplane,Talos,Hall,Büro 1,NULL,Global,10.0.0.1,NoObject,,0,
gpu-1,gpu-1,8d116ece-1738-47d9-bd9c-172411e20b8f,dcim.device,gpu-1_8d11,,GN2,NULL,NULL,R760,Active,worker,NoObject,Hall,NoObject,NoObject,NoObject,NoObject,NoObject,,,
`;

describe("the same machines come from", () => {
  it.each<[string, string | Uint8Array]>([
    ["all data of NetBox", netbox],
    ["an export of Nautobot", nautobot],
    [
      "a sheet with a title, in Windows-1252",
      Buffer.from(`"Hall 2" servers, 2026;;;;\n;;;;\nName;Ada;;;\n${clean.replaceAll(",", ";")}`, "latin1"),
    ],
    ["Export-Csv of PowerShell", `#TYPE System.Management.Automation.PSCustomObject\r\n${clean.replace(/[^,\n]+/g, '"$&"')}`],
    ["a file with comments", `# name,role,rack,serial,address\n${clean.replace("gpu-1", "# row 2, left\ngpu-1")}# end`],
    ["a sheet that begins in B2, with totals", `,,,,,\n${clean.replace(/^(?=.)/gm, ",")},Total,,,2,\n`],
    ["pandas, with its index", clean.replace("name", ",name").replace("cp-1", "0,cp-1").replace("gpu-1", "1,gpu-1")],
    ["psql", `${clean.replaceAll(",", "|")}(2 rows)\n`],
    ["a formula that keeps zeros", clean.replace("0012", '="0012"')],
    ["an apostrophe that keeps zeros", clean.replace("0012", "'0012")],
    ["text that was pasted", clean.replace("0012", "“00\u200b12”").replace("Büro 1", "Büro\u00a01").replace("serial", "\u200bserial")],
    ...["NULL", "None", "\\N", "—", "-", "(null)", "null", "tbd", "n/a"].map((marker): [string, string] => [
      `${marker} for no value`,
      clean.replace(",,GN2,", `,${marker},GN2,${marker}`),
    ]),
    ["macOS, with accents apart", clean.normalize("NFD")],
    ["a block of Markdown", `\`\`\`csv\n${clean}\`\`\`\n`],
    ["DHCP for no address", clean.replace("GN2,", "GN2,DHCP")],
  ])("%s", (_, csv) => {
    expect(machines(csv)).toEqual(machines(clean));
  });
});

describe("a column", () => {
  it("with the address of a BMC counts only for machines that have a kind of BMC", () => {
    expect(machines(netbox, withBmcs).map(({ bmc }) => bmc?.address)).toEqual(["10.9.0.1", undefined]);
    expect(machines(netbox).map(({ bmc }) => bmc)).toEqual([undefined, undefined]);
  });

  it("with roles of an inventory gets a warning for those that are not ours", () => {
    expect(warnings(netbox)).toEqual([
      expect.stringMatching(/^machines.csv:4:\d+ machines.gpu-1.role: "Server" is neither .*"Role": ignore/),
    ]);
    expect(warnings(netbox, "columns: { Role: ignore }")).toEqual([]);
    expect(() => load("name,role\na,Server\n")).toThrow("is not worker, control-plane or hypervisor");
    expect(() => load("name,role,status\na,control-plan,Active\n")).toThrow("is not worker, control-plane or hypervisor");
  });

  it.each([
    ["Serail", "serial"],
    ["Serial numbr", "serial"],
    ["IP Adress", "address"],
    ["gpu", "gpus"],
    ["bmc.pasword", "bmc.password"],
    ["talos.label.a", "talos.labels.a"],
    ["BMC", "bmc.address"],
  ])("%s is refused, because it nearly spells %s", (given, key) => {
    expect(() => load(`name,${given}\na,b\n`)).toThrow(`Did you mean ${key}?`);
    expect(load(`name,${given}\na,b\n`, `columns: { ${given}: ignore }`).unread).toEqual([given]);
  });

  it("of another subject is not read, and doctor lists it", async () => {
    const found = await checkConfig(load("name,Note,CPUs,Platform\na,b,c,d\n"), 1000);
    expect(found).toContainEqual(expect.objectContaining({ result: "ok", seen: 'not read: "Note", "CPUs", "Platform"' }));
  });

  it("can be given a key in the configuration", () => {
    const csv = "Label,Asset tag,Serial number,NIC 1,NIC 2\na,A7,S1,b07b25-000001,b07b25-000002\n";
    const columns = "columns: { Label: name, asset tag: serial, NIC 1: macs, NIC 2: macs }";
    expect(machines(csv, columns)).toMatchObject([{ name: "a", serial: "A7", macs: ["b0:7b:25:00:00:01", "b0:7b:25:00:00:02"] }]);
    expect(() => load(clean, "columns: { Rack: rak }")).toThrow(/lightsout.yaml:1:18 columns.Rack: .*\n.*Did you mean rack\?/);
    expect(warnings(clean, "columns: { Asset: serial }")).toEqual([expect.stringContaining('There is no column "Asset"')]);
  });
});

describe("a short line", () => {
  it("loads with a warning that counts such lines", () => {
    const csv = "name,rack,uuid,serial,bmc.address\na,r1\nb,r2\nc,r3,,S3,\n";
    expect(machines(csv).map(({ rack }) => rack)).toEqual(["r1", "r2", "r3"]);
    expect(warnings(csv)).toEqual([expect.stringMatching(/^machines.csv:2:1 machines.a: This line has only 2 of 5 cells.*and 1 more/)]);
  });

  it.each([
    "name,rack,gpus\na,r1\n",
    "name,rack,Notes\na,r1\n",
    "name,address,role\na,10.0.0.1\n",
    "name,pool,role\na,worker\n",
    "name,node,address,role\na,10.0.0.1,10.0.0.1\n",
    "name,serial,rack\na,6513270e-269e-4d37-b2a7-4de452e6b438\n",
  ])("loads with a warning in %j", (csv) => {
    expect(warnings(csv)).toEqual([expect.stringContaining("the remaining cells are treated as empty")]);
    expect(machines(csv)).toEqual(machines(csv.replace(/\n$/, ",\n")));
  });

  it.each([
    "name,rack,serial,address\na,S1,10.0.0.1\n",
    "name,address,role\na,control-plane\n",
    "name,rack,pet\na,true\n",
    "name,rack,domains\na,ups:apc\n",
    "name,rack,address,serial\na,10.0.0.1,s1\n",
    "name,rack,serial,macs\na,S1,b0:7b:25:00:00:01\n",
    "name,gpus,rack,serial\na,r1,S1\n",
  ])("is refused in %j", (csv) => {
    expect(() => load(csv)).toThrow(/machines.csv:2:1 machines.a: This line has only \d of \d cells, .* may be in the wrong columns/);
  });
});

it.each([
  ["name,serial\na,1.23457e+11\n", '2:3 machines.a.serial: "1.23457e+11" was changed to a number by a spreadsheet'],
  ["name,serial\na,1234567.0\n", "was changed to a number by a spreadsheet"],
  ["name,serial\na,=B2\n", "is a formula"],
  ["name,rack\na,=UPPER(B2)\n", "is a formula"],
  ["name,bmc.kind\na,None\n", "is ambiguous: it could be one of the allowed values, or mean that the cell is empty"],
  ["name,IPv4 Address,IP Address\na,,10.0.0.256/24\n", "2:4 machines.a.address"],
  ["gpu-1,r1\nname,rack\nweb-1,r2\n", "1:1 This line looks like a machine"],
  ["name,rack\nWorkers,\na,r1\n", '"Workers" cannot be a name'],
  ["a,Server\nb,Server\n", "There is no column with the name"],
])("%j is refused", (csv, why) => {
  expect(() => load(csv)).toThrow(why);
});

it.each([
  ["switch:Core 1, pdu:Rack East", ["switch:Core 1", "pdu:Rack East"]],
  ["switch:Core 1 pdu:Rack A", ["switch:Core 1", "pdu:Rack A"]],
  ["switch:1 pdu:2; pdu:3", ["switch:1", "pdu:2", "pdu:3"]],
  ["tor-1 pdu-a, ups", ["tor-1", "pdu-a", "ups"]],
  ["tor-1 a", ["tor-1", "a"]],
  ["tor-1 pdu-a", ["tor-1", "pdu-a"]],
  ["['switch:1', 'pdu:2']", ["switch:1", "pdu:2"]],
])("the domains %s are %j", (cell, domains) => {
  expect(machines(`name,domains\na,"${cell}"\n`)).toMatchObject([{ domains }]);
});

describe("an ambiguous cell", () => {
  it.each([
    ["domains", "ups:apc sw1, pdu2", ["ups:apc", "sw1", "pdu2"], "ups:apc, sw1, pdu2"],
    ["domains", "ups:apc b", ["ups:apc", "b"], "ups:apc, b"],
    ["domains", "Rack East, ups", ["Rack East", "ups"], "['Rack East', 'ups']"],
    ["domains", "ups:Hall A", ["ups:Hall A"], "['ups:Hall A']"],
    ["domains", "switch:Core 1", ["switch:Core 1"], "['switch:Core 1']"],
    ["rack", "na", "na", "'na"],
    ["rack", "unassigned", "unassigned", "'unassigned"],
    ["rack", "=H2+R07", "=H2+R07", "'=H2+R07"],
    ["pool", "tbd", "tbd", "'tbd"],
    ["rack", "unknown", undefined, ""],
    ["serial", "n/a", undefined, ""],
    ["address", "DHCP", undefined, ""],
  ] as const)("%s %j is %j, and its warning gives a spelling without one", (key, cell, value, spelling) => {
    const csv = (text: string) => `name,${key}\na,"${text}"\n`;
    expect(machines(csv(cell))[0]?.[key]).toEqual(value);
    expect(load(csv(cell)).warnings).toMatchObject([{ line: 2, fix: expect.stringContaining(spelling || "Leave the cell empty") }]);
    expect(machines(csv(spelling))).toEqual(machines(csv(cell)));
    expect(warnings(csv(spelling))).toEqual([]);
  });

  it("keeps a configured UPS whose name has capitals", () => {
    const ups = "ups: { APC: { server: 127.0.0.1 } }";
    expect(machines("name,domains\na,ups:APC b\n", ups)).toMatchObject([{ domains: ["ups:APC", "b"] }]);
  });

  it("is empty if the machine is valid only in the default pool", () => {
    const pools = `pools: { default: { bmc: { kind: redfish, user: u, password: "\${env:PW}" } } }`;
    expect(load("name,pool,bmc.address\na,tbd,10.9.0.1\n", pools)).toMatchObject({
      config: { machines: [{ pool: "default", bmc: { kind: "redfish" } }] },
      warnings: [{ message: '"tbd" is read as empty' }],
    });
  });

  it("gives a limited number of warnings, and none for the nulls of an export", () => {
    const lines = Array.from({ length: 80 }, (_, index) => `m${index},=R${index}\n`);
    expect(warnings(`name,rack\n${lines.join("")}`).slice(50)).toEqual([expect.stringContaining("not shown (and 29 more")]);
    expect(warnings(nautobot)).toEqual([]);
  });
});

it.each(["1.0", "1,234", "1.2e3"])("init writes the reported serial %s so that it loads", (serial) => {
  const keys = { serial, talos: { disk: { serial } } };
  const before = "machines:\n  a: { rack: r1 }\n";
  for (const text of [withEntry(before, { name: "b", comment: "new", keys }), withInserted(before, { machines: { b: keys } })])
    expect(parseConfig(text, { env, file, folder }).machines[1]).toMatchObject(keys);
  expect(machines(withMachineCsv(Buffer.from("name\na\n"), "a", keys))).toMatchObject([keys]);
});

it("a machine may be called sum, and a rack may begin with =", () => {
  expect(machines("name,rack\nsum,12\nb,'=A1+B2\nTotal,\n")).toMatchObject([{ name: "sum" }, { rack: "=A1+B2" }]);
  expect(machines("name,gpus,Notes\na,2,\nsum,2,\n")).toHaveLength(1);
});

it("the advice for numbered columns works", () => {
  const csv = "name,MAC 1,MAC 2\na,b07b25-aa0101,b07b25-aa0102\n";
  expect(() => load(csv)).toThrow('Then write columns: { "MAC 2": macs }');
  expect(machines(csv, 'columns: { "MAC 1": macs, "MAC 2": macs }')[0]?.macs).toHaveLength(2);
});

it("a device without a name has only that problem", () => {
  expect(() => load("Name,Status,IP Address\n,Active,\n")).toThrow(
    expect.objectContaining({ problems: [expect.objectContaining({ line: 2, path: "machines.name" })] }),
  );
});

it("words that could be markers keep the meaning that they have", () => {
  const csv = "rack,name,pool,bmc.kind,address,talos.labels.tier\n#3,dhcp,none,none,dhcp,none\nNA,b,,none,,\n";
  expect(machines(csv, withBmcs)).toMatchObject([
    { rack: "#3", pool: "none", address: "dhcp", talos: { labels: { tier: "none" } } },
    { rack: "NA" },
  ]);
});

it("a pool that the configuration does not know is a warning in doctor, config check and the log", async () => {
  const csv = "name,pool\na,training\nb,trainig\nc,trainig\n";
  expect(warnings(csv)).toEqual([]);
  const loaded = load(csv, "pools: { training: { gpus: 8 } }");
  const seen = expect.stringContaining('machines.csv:3:3 machines.b.pool: "trainig" is not in pools');
  const fix = expect.stringContaining("Did you mean training?");
  expect((await checkConfig(loaded, 1000)).filter(({ result }) => result === "warning")).toMatchObject([{ seen, todo: fix }]);
  expect(await checkFile({ config: file }, env)).toMatchObject({ ok: true, warnings: [{ message: seen, fix }] });
  const logged: unknown[] = [];
  loadForStart(file, { env, log: { note: (...line) => void logged.push(line) } });
  expect(logged).toEqual([["warn", seen]]);
});

describe("init --add", () => {
  const before = 'Hall 2 – €\r\nName;Serial number;Notes\r\nA-1;="0012";"x;y"\r\n# spare\r\nb-1;;Büro\r\nTotal;2;\r\n';
  const after = 'Hall 2 – €\r\nName;Serial number;Notes;gpus\r\nA-1;="0012";"x;y";2\r\n# spare\r\nb-1;;Büro;\r\nc-1;S3;;\r\nTotal;2;\r\n';

  it.each<[string, (text: string) => Buffer]>([
    ["UTF-8", (text) => Buffer.from(text)],
    ["UTF-16", (text) => Buffer.from(`\uFEFF${text}`, "utf16le")],
    ["Windows-1252", (text) => Buffer.from(text.replace("–", "\x96").replace("€", "\x80"), "latin1")],
  ])("pads lines, and keeps all else of a file in %s", (_, saved) => {
    const added = withMachineCsv(withMachineCsv(saved(before), "c-1", { serial: "S3" }), "a-1", { gpus: "2" });
    expect(added).toEqual(saved(after));
    expect(machines(added).map(({ serial }) => serial)).toEqual(["0012", undefined, "S3"]);
  });

  it("writes into the columns of an export, and beside one that is ignored", () => {
    const bmc = { kind: "redfish", address: "10.9.0.2", user: "u", password: `\${env:PW}` };
    const added = withMachineCsv(Buffer.from(netbox), "gpu-1", { bmc, role: "control-plane" }, { Role: "ignore" });
    expect(machines(added, "columns: { Role: ignore }")).toMatchObject([
      { role: "worker" },
      { role: "control-plane", bmc: { address: "10.9.0.2" } },
    ]);
    expect(String(added)).toContain("Device bays,bmc.kind,bmc.user,bmc.password,cf_role\r\n");
  });
});

describe.each(["Remarks", "Status", "Site", "Service Tag"])("a further column %s changes no other cell:", (further) => {
  it.each([
    ["name,role,carriesLightsout,address,mains.kind,mains.address", "pve1,hypervisor,false,192.0.2.50,shelly,192.0.2.60"],
    ["Name,Role,Carries Lightsout,IP,mains.kind,mains.address", "pve1,hypervisor,true,192.0.2.50,shelly,192.0.2.60"],
    ["name,rack,pool,Manufacturer", "a,na,tbd,Dell"],
    ["Name,Rack", "a,unassigned"],
    ["name,rack", "sum,12"],
  ])("%s", (header, row) => {
    const read = (csv: string) =>
      machines(csv).map(({ hypervisor, name, pool, rack }) => ({ name, pool, rack, role: hypervisor && "hypervisor" }));
    const before = read(`${header}\n${row}\n`);
    expect(Object.values(before[0])).toContain(row.split(",")[1]);
    expect(read(`${header},${further}\n${row},X1\n`)).toEqual(before);
    expect(read(`${further},${header}\n,${row}\n`)).toEqual(before);
  });
});

it("a remark does not turn a total into a machine", () => {
  expect(machines("name,gpus,Remarks\na,2,\nTotal,2,as of May\n")).toHaveLength(1);
});

it.each(["hypervisor.", "hypervsior", "ｈypervisor", "PVE hypervisor"])("a host with the role %s is refused, and is no worker", (role) => {
  expect(() => load(`name,role,carriesLightsout,Remarks\npve1,${role},false,\n`)).toThrow("is not worker, control-plane or hypervisor");
});
