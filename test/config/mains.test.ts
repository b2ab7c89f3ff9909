import { expect, it } from "vitest";
import { type ConfigError, parseConfig } from "#config/load.ts";
import { withMachineCsv } from "#config/schema/machines-csv.ts";
import { machinesOf } from "#config/wire/machines.ts";

const env = { PLUG: "of the plugs", A: "of PDU a", B: "of PDU b", SHORT: "short" };
const ref = (name: string) => `"\${env:${name}}"`;
const load = (text: string, csv?: string) =>
  parseConfig(text, { file: "lightsout.yaml", folder: "/", env, ...(csv && { csv: Buffer.from(csv) }) });
const names = (text: string, csv?: string) => machinesOf(load(text, csv)).map(({ mains }) => mains?.map(({ name }) => name));

function problems(text: string, csv?: string): string[] {
  try {
    load(text, csv);
    return [];
  } catch (error) {
    return (error as ConfigError).problems.map(({ column, line, message, path }) => `${line}:${column} ${path}: ${message}`);
  }
}

it("takes one outlet or a list, and gives the inventory their names without credentials", () => {
  const text = `machines:
  a: { mains: { kind: shelly, address: 10.0.30.13, password: ${ref("PLUG")} } }
  b: { mains: [{ kind: apc, address: 10.0.30.2, outlet: 5 }, { kind: apc, address: 10.0.30.3, outlet: 5 }] }
  c: {}`;
  expect(names(text)).toEqual([["shelly 10.0.30.13"], ["apc 10.0.30.2 outlet 5", "apc 10.0.30.3 outlet 5"], undefined]);
  expect(machinesOf(load(text))[0]?.mains).toEqual([{ kind: "shelly", name: "shelly 10.0.30.13" }]);
});

it("takes missing keys from the pool and defaults, but never those of another kind or device", () => {
  const { machines } = load(`defaults:
  mains:
    - { kind: apc, address: pdu-<rack>-a, community: ${ref("A")} }
    - { kind: apc, address: pdu-<rack>-b, community: ${ref("B")} }
pools:
  small: { mains: { kind: shelly, address: plug-<name>, password: ${ref("PLUG")} } }
machines:
  a: { rack: r1, mains: [{ outlet: 1 }, { address: pdu-r1-b, outlet: 1 }] }
  b: { pool: small, mains: {} }
  c: { pool: small, mains: { kind: tasmota, address: other } }
  d: { pool: small }`);
  const secrets = (outlet: object) => Object.values(outlet).flatMap((value) => value.reveal?.() ?? []);
  expect(machines.map(({ mains }) => mains?.map((outlet) => [outlet.kind, outlet.address, ...secrets(outlet)]))).toEqual([
    [
      ["apc", "pdu-r1-a", "of PDU a"],
      ["apc", "pdu-r1-b", "of PDU b"],
    ],
    [["shelly", "plug-b", "of the plugs"]],
    [["tasmota", "other"]],
    undefined,
  ]);
});

it("refuses two machines on one outlet, however it is written", () => {
  expect(
    problems(`machines:
  a: { mains: { kind: shelly, address: plug } }
  b: { mains: [{ kind: apc, address: pdu, outlet: 5 }, { kind: shelly, address: PLUG, port: 80, outlet: 0 }] }
  c: { mains: { kind: apc-rpdu, address: pdu, outlet: 5 } }`),
  ).toEqual([
    '3:56 machines.b.mains.1: The same outlet is given for a in line 2: "plug"',
    '4:8 machines.c.mains: The same outlet is given for b in line 3: "pdu outlet 5"',
  ]);
});

it.each([
  ["{ kind: apc, address: pdu }", "mains: The key outlet is missing"],
  ["{ address: pdu }", "mains: The key kind is missing"],
  ["{ kind: tasmota, address: plug, outlet: 0 }", "mains.outlet: Outlet numbers on this device start at 1"],
  ["{ kind: shelly, address: plug, password: hunter2 }", "mains.password: A secret is stored directly in this file"],
  ["[{ kind: shelly, address: plug, pasword: x }]", 'mains.0.pasword: "pasword" is not a known key'],
  ["{ kind: shelly, address: plug, entity: switch.a }", "mains.entity: Shelly has no entity"],
  [`{ kind: raritan, address: pdu, outlet: 1, user: u, password: ${ref("SHORT")} }`, "mains.password: SNMP v3 needs at least 8 characters"],
  [`{ kind: homeassistant, address: ha, token: ${ref("A")}, entity: light.a }`, 'mains.entity: "light.a" is not the id of a switch'],
  [`{ kind: raritan, address: pdu, outlet: 1, user: u, password: ${ref("UNSET")} }`, "mains.password: "],
  ["shelly", "mains: This is not a map"],
  ["[]", "mains: The list is empty"],
])("refuses mains: %s", (mains, expected) => {
  expect(problems(`machines:\n  a:\n    mains: ${mains}`)).toEqual([expect.stringContaining(`machines.a.${expected}`)]);
});

it("reads outlets from a CSV file, adds them to one, and names the cell of a mistake", () => {
  const text = "defaults: { mains: { kind: apc } }\nmachines: ./machines.csv";
  const csv = "name,mains.address,mains.outlet,mains.2.address,mains.2.outlet\na,pdu-a,1,pdu-b,1\nb,,,,\n";
  const added = String(withMachineCsv(Buffer.from(csv), "c", { mains: { kind: "shelly", address: "plug" } }));
  expect(names(text, added)).toEqual([["apc pdu-a outlet 1", "apc pdu-b outlet 1"], undefined, ["shelly plug"]]);
  expect(problems(text, `${csv}c,pdu-a,2,pdu-b,x\n`)).toEqual([expect.stringMatching(/^4:17 .*"x" is not valid/)]);
  expect(problems(text, `${csv}c,pdu-a,2,pdu-b,1\n`)).toEqual([expect.stringMatching(/^4:11 .*The same outlet is given for a in line 2/)]);
});
