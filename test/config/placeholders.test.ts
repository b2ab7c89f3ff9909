import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { ConfigError, parseConfig } from "#config/load.ts";
import { editorErrors } from "./editor.ts";

function site(secrets: readonly string[] = []) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-placeholders-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  mkdirSync(join(folder, "bmc"));
  for (const name of secrets) writeFileSync(join(folder, "bmc", name), `secret of ${name}\n`);
  const load = (text: string) => parseConfig(text, { file: "lightsout.yaml", folder, env: { PW: "x" } }).machines;
  const problems = (text: string): string[] => {
    try {
      load(text);
      return [];
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return error.problems.map(({ line, path, message, fix }) => `${line} ${path}: ${message} → ${fix}`.replaceAll(`${folder}/`, ""));
    }
  };
  return { load, problems };
}

const hall = `
defaults:
  domains: [switch:<rack>, pdu:<rack>-a]
  bmc: { kind: redfish, address: <name>.bmc.example, user: op, password: "\${file:./bmc/<name>}" }
  talos: { labels: { example.com/rack: <rack>, example.com/pool: <pool> } }
pools:
  control: { domains: [switch:core], bmc: { user: <pool> } }
machines:
  gpu-1: { pool: gpu, rack: r01 }
  gpu-2: { rack: r02, domains: ["pdu:<rack>-<name>"], bmc: { address: 10.0.0.2, password: "\${env:PW}" } }
  cp-1: { pool: control, rack: r01 }
`;

describe("<name>, <rack> and <pool>", () => {
  it("are replaced with the machine's own values, in inherited keys and in its own", () => {
    expect(editorErrors(hall)).toEqual([]);
    const machines = site(["gpu-1", "cp-1"]).load(hall);
    expect(machines.map(({ domains }) => domains)).toEqual([["switch:r01", "pdu:r01-a"], ["pdu:r02-gpu-2"], ["switch:core"]]);
    expect(machines.map(({ bmc }) => bmc && "user" in bmc && [bmc.address, bmc.user, bmc.password.reveal()])).toEqual([
      ["gpu-1.bmc.example", "op", "secret of gpu-1"],
      ["10.0.0.2", "op", "x"],
      ["cp-1.bmc.example", "control", "secret of cp-1"],
    ]);
    expect(machines.map(({ talos }) => talos?.labels["example.com/pool"])).toEqual(["gpu", "default", "control"]);
  });

  it("are not needed by a machine that overrides the key", () => {
    const { load } = site();
    const text = (machine: string) => `defaults:
  domains: [switch:<rack>]
  bmc: { kind: redfish, address: <rack>.bmc.example, user: op, password: "\${file:./bmc/<name>}" }
machines: { a: { ${machine} } }`;
    expect(load(text(`domains: [], bmc: { address: a.bmc, password: "\${env:PW}" }`))).toMatchObject([
      { domains: [], bmc: { address: "a.bmc" } },
    ]);
    expect(load(text("domains: [pdu:1], bmc: { kind: none }"))[0]).not.toHaveProperty("bmc");
  });

  it("without a value are an error that names the machine, the key and the text", () => {
    const { problems } = site(["a"]);
    expect(
      problems(`defaults:
  domains: [switch:<rack>]
  bmc: { kind: redfish, address: <name>.bmc, user: op, password: "\${file:./bmc/<name>}" }
machines:
  a: {}
  b: { rack: r1 }
  c: { rack: r1, node: "<rack>-<name>", domains: [], bmc: { password: "\${file:./bmc/<rack>}" } }
`),
    ).toEqual([
      '5 machines.a.domains.0: "switch:<rack>" needs the rack of the machine, which has none → Set the machine\'s rack, or set domains on the machine',
      "6 machines.b.bmc.password: The file bmc/b does not exist → Create it with the secret as its only content, readable by Lightsout alone (chmod 600)",
      "7 machines.c.bmc.password: The file bmc/r1 does not exist → Create it with the secret as its only content, readable by Lightsout alone (chmod 600)",
    ]);
  });

  it("are the only placeholders, and cannot be used for name, rack or pool", () => {
    const { problems } = site();
    expect(
      problems(`defaults: { bmc: { kind: redfish, address: <nmae>.bmc, user: op, password: "\${env:PW}" }, pool: <rack> }
machines:
  a: { node: <host>, rack: <pool>-1 }
`),
    ).toMatchInlineSnapshot(`
      [
        "1 defaults.bmc.address: "<nmae>" is not a known placeholder → Did you mean <name>?",
        "1 defaults.pool: "<rack>" cannot be used here → Write the pool itself",
        "3 machines.a.node: "<host>" is not a known placeholder → Use <name>, <rack> or <pool>",
        "3 machines.a.rack: "<pool>" cannot be used here → Write the rack itself",
      ]
    `);
  });

  it("are checked once where they are written, not for each machine", () => {
    const { problems } = site();
    const machines = Array.from({ length: 30 }, (_, index) => `  m${index}: { rack: r1 }`).join("\n");
    expect(problems(`defaults: { bmc: { kind: redfish, adress: <name>.bmc }, domains: <rack> }\nmachines:\n${machines}\n`)).toEqual([
      '1 defaults.bmc.adress: "adress" is not a known key → Did you mean address?',
      "1 defaults.domains: This is not a list (lines that begin with -) → Write a list (lines that begin with -)",
    ]);
  });

  it("that lead to an invalid value for one machine give an error with the machine and the source", () => {
    const { problems } = site();
    expect(
      problems(
        `pools: { p: { talos: { labels: { x: <rack> } } } }\nmachines:\n  a: { pool: p, rack: "hall 1" }\n  b: { pool: p, rack: r1 }\n`,
      ),
    ).toEqual([
      '3 machines.a.talos.labels.x: "hall 1" cannot be a label\'s value (from pools.p) → Write up to 63 letters, digits, -, _ and .',
    ]);
  });

  it("are refused if they give two machines the same BMC", () => {
    const { problems } = site();
    expect(
      problems(`defaults: { bmc: { kind: ipmi, address: <rack>.bmc, user: op, password: "\${env:PW}" } }
machines:
  a: { rack: r1 }
  b: { rack: r1 }
  c: { rack: r1, bmc: { port: 6230 } }
`).map((problem) => problem.split(" → ")[0]),
    ).toEqual(['4 machines.b.bmc.address: The same BMC address is given for a in line 3: "r1.bmc"']);
  });
});
