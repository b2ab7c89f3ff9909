import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { ConfigError, loadConfig } from "#config/load.ts";
import { editorErrors } from "./editor.ts";

const env = { PW: "hunter2" };

/** A folder with a configuration whose machines are in `machines.csv`. */
function site(yaml = "machines: ./machines.csv\n") {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-csv-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "lightsout.yaml");
  writeFileSync(file, yaml);
  const load = (csv?: string | Uint8Array) => {
    if (csv !== undefined) writeFileSync(join(folder, "machines.csv"), csv);
    return loadConfig(file, { env }).config.machines;
  };
  /** Each problem as `file:line:column path: message → fix`, without the folder. */
  const problems = (csv?: string | Uint8Array): string[] => {
    try {
      load(csv);
      return [];
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return error.problems.map((one) =>
        `${one.file}:${one.line}:${one.column} ${one.path}: ${one.message} → ${one.fix}`.replaceAll(`${folder}/`, ""),
      );
    }
  };
  return { folder, load, problems };
}

const plain = `name,pool,rack,serial,uuid,macs,address,talos.disk.serial
cp-1,control,r01,0012,6513270e-269e-4d37-b2a7-4de452e6b438,b0:7b:25:00:01:01,10.2.0.11,SCP00000001
gpu-01,training,r01,GN000006,8d116ece-1738-47d9-bd9c-172411e20b8f,b0:7b:25:00:06:01 b0:7b:25:00:06:02,10.2.1.1,SGN00000006
`;

describe("machines in a CSV file", () => {
  it("are the same as in an equivalent YAML list", () => {
    const { folder, load } = site();
    const fromCsv = load(plain);
    writeFileSync(
      join(folder, "lightsout.yaml"),
      `machines:
  cp-1: { pool: control, rack: r01, serial: 0012, uuid: 6513270e-269e-4d37-b2a7-4de452e6b438, macs: ["b0:7b:25:00:01:01"], address: 10.2.0.11, talos: { disk: { serial: SCP00000001 } } }
  gpu-01: { pool: training, rack: r01, serial: GN000006, uuid: 8d116ece-1738-47d9-bd9c-172411e20b8f, macs: ["b0:7b:25:00:06:01", "b0:7b:25:00:06:02"], address: 10.2.1.1, talos: { disk: { serial: SGN00000006 } } }
`,
    );
    expect(fromCsv).toEqual(load());
    expect(fromCsv.map(({ serial }) => serial)).toEqual(["0012", "GN000006"]);
  });

  const rows = plain.split("\n");
  const semicolons = plain.replaceAll(",", ";");
  it.each<[string, string | Uint8Array]>([
    ["with Windows' line ends", plain.replaceAll("\n", "\r\n")],
    ["with the line ends of old Macs", plain.replaceAll("\n", "\r")],
    ["without a last line end", plain.trimEnd()],
    ["with a byte order mark", `\uFEFF${plain}`],
    ["with semicolons", semicolons],
    ["with semicolons that Excel is told of", `sep=;\r\n${semicolons}`],
    ["with tabs", plain.replaceAll(",", "\t")],
    ["with tabs, as Excel's Unicode text", Buffer.from(`\uFEFF${plain.replaceAll(",", "\t")}`, "utf16le")],
    ["with every cell in quotes", plain.replace(/[^,\n]+/g, '"$&"')],
    ["with spaces around cells", plain.replaceAll(",", " , ").replace("gpu-01 ", '  "gpu-01" ')],
    ["with capital letters in the first line", plain.replace("name,pool,rack,serial", "Name,Pool,RACK,Serial")],
    ["with blank lines", `\n\n${rows.join("\n\n,,,,,,,\n")}\n`],
    ["with empty columns behind the last", plain.replaceAll("\n", ",,\n").replace(/,,\n$/, "\n")],
    ["with its MAC addresses separated by semicolons", plain.replace(":06:01 b0", ":06:01;b0")],
    ["with its MAC addresses separated by commas, in quotes", plain.replace(/(b0:7b:25:00:06:01) (b0:7b:25:00:06:02)/, '"$1, $2"')],
  ])("are read %s", (_, csv) => {
    const { load } = site();
    expect(load(csv)).toEqual(load(plain));
  });

  it("may have every key of a machine that fits into a cell", () => {
    const { load } = site();
    const [machine] = load(
      `name;gpus;pet;domains;bmc.kind;bmc.address;bmc.user;bmc.password;talos.labels.example.com/gpu;talos.extensions;talos.version
a;2;TRUE;switch:1 pdu:2;redfish;a.bmc;op;\${env:PW};yes;siderolabs/intel-ucode siderolabs/i915;1.13.9
`,
    );
    expect(machine).toMatchObject({
      gpus: 2,
      pet: true,
      domains: ["switch:1", "pdu:2"],
      bmc: { address: "a.bmc", user: "op" },
      talos: {
        labels: { "example.com/gpu": "yes" },
        version: "v1.13.9",
        schematic: { extensions: ["siderolabs/i915", "siderolabs/intel-ucode"] },
      },
    });
    expect(machine?.bmc && "password" in machine.bmc && machine.bmc.password.reveal()).toBe("hunter2");
  });

  it("are refused all at once, each with line, column, value and what to do", () => {
    const { problems } = site("trust: yolo\nmachines: ./machines.csv\n");
    expect(
      problems(`name,serail,uuid,macs,address,gpus,name
gpu-01,x,nope,"b0:7b:25:00:06:01
b0:7b",10.0.0.256,2,
GPU_2,,,,1.23457E+11,many,
gpu-03,,,,10.0.0.3,#N/A,,stray
gpu-04,,,b0:7b:25:00:06:01,10.0.0.3,,
`),
    ).toMatchInlineSnapshot(`
      [
        "lightsout.yaml:1:8 trust: "yolo" is not observe, ask or auto → Write observe, ask or auto",
        "machines.csv:1:6 serail: "serail" is not a known key → Did you mean serial? To skip the column, write columns: { "serail": ignore } in the configuration",
        "machines.csv:1:36 name: The column is given twice → Remove one of them",
        "machines.csv:2:10 machines.gpu-01.uuid: "nope" is not a uuid → Read it with \`dmidecode -s system-uuid\` or \`talosctl get systeminformation\`, or leave the key out",
        "machines.csv:2:15 machines.gpu-01.macs.1: "b0:7b" is not a MAC address → Write six pairs such as 3c:ec:ef:12:34:56",
        "machines.csv:3:8 machines.gpu-01.address: "10.0.0.256" is not a host name or an IP address → Write the host name or IP address alone, such as 10.0.10.21; a port has its own key",
        "machines.csv:4:1 machines.GPU_2.name: "GPU_2" cannot be a name → Write up to 63 lower-case letters, digits, - and ., such as gpu-01",
        "machines.csv:4:10 machines.GPU_2.address: "1.23457E+11" was changed to a number by a spreadsheet → Digits may have been lost. Format the column as text, and enter the value again",
        "machines.csv:4:22 machines.GPU_2.gpus: "many" is not valid → Write a whole number from 0 to 64",
        "machines.csv:5:20 machines.gpu-03.gpus: "#N/A" is a formula error → Correct the formula, or leave the cell empty",
        "machines.csv:5:26 machines.gpu-03: "stray" is in a column without a name → Add the column to the header, or quote values that contain a separator",
        "machines.csv:6:10 machines.gpu-04.macs.0: The same MAC address is given for gpu-01 in line 2: "b0:7b:25:00:06:01" → Two machines cannot share it: correct or remove one of the two",
        "machines.csv:6:28 machines.gpu-04.address: The same address is given for gpu-03 in line 5: "10.0.0.3" → Two machines cannot share it: correct or remove one of the two",
      ]
    `);
  });

  it("are all refused if the format of the file is wrong", () => {
    const { problems } = site();
    const first = (csv: string | Uint8Array) => problems(csv)[0]?.split(" → ")[0];
    expect(first("")).toBe("machines.csv:1:1 : The file is empty");
    expect(first("\uFEFF\r\n\r\n")).toBe("machines.csv:1:1 : The file is empty");
    expect(first("Hall 2\nlabel,pool\na,b\n")).toBe("machines.csv:1:1 : There is no column with the name `name`");
    expect(first('name,pool\na,b\n"c,d\ne,f\n')).toBe("machines.csv:3:1 : The quote that begins here is never closed");
    expect(first('name,pool\n"a"b,c\n')).toBe("machines.csv:2:4 : There is text after a closing quote");
    expect(first("name,pool\na,b\nname,pool\nc,d\n")).toBe("machines.csv:3:1 : The first line is repeated here");
    expect(first(`name,pool,rack\na,b,c\nd,e`)).toBe("machines.csv:3:1 : The file ends in the middle of this line");
    expect(first(Buffer.from("89504e470d0a1a0a0000000d", "hex"))).toBe("machines.csv:1:1 : The file is not a text file");
    expect(first("name\n\0\n")).toBe("machines.csv:1:1 : The file is not a text file");
    expect(first(`name\n${"a".repeat(16_777_216)}`)).toMatch(/^machines\.csv:1:1 : The file has \d+ bytes; the limit is 16777216$/);
    expect(first(`name\n${"a\n".repeat(100_001)}`)).toMatch(/^machines\.csv:\d+:\d+ : The file has more than 100000 lines$/);
  });

  it("are refused if the file is missing, is a folder, or can be changed by others", () => {
    const { folder, load, problems } = site();
    expect(problems()).toEqual([
      expect.stringMatching(/^machines\.csv:1:1 : The file does not exist → Create it, or correct machines in lightsout\.yaml/),
    ]);
    mkdirSync(join(folder, "machines.csv"));
    expect(problems()).toEqual([expect.stringContaining("This is a folder")]);
    rmSync(join(folder, "machines.csv"), { recursive: true });
    load(plain);
    chmodSync(join(folder, "machines.csv"), 0o666);
    expect(problems()).toEqual([expect.stringMatching(/can be changed by every user of this host .* → chmod o-w machines\.csv/)]);
  });

  it("can be named in lightsout.yaml according to the JSON Schema", () => {
    for (const name of ["./machines.csv", "/srv/inventory/Hall.CSV", "machines.tsv"]) expect(editorErrors(`machines: ${name}`)).toEqual([]);
    expect(editorErrors("machines: ./machines.xlsx")).not.toEqual([]);
  });

  it("may leave a pool without machines", () => {
    const { load } = site("pools: { spare: { trust: ask } }\ncoldStart: { pools: [spare] }\nmachines: machines.csv\n");
    expect(load(plain)).toHaveLength(2);
    expect(load("name\n")).toEqual([]);
  });

  it("load or give a ConfigError, for any text", () => {
    const { problems } = site();
    const token = fc.constantFrom(
      ...'",;\t\r\n a<>=#',
      "name",
      "sep=",
      "macs",
      "bmc.address",
      "talos.labels.",
      "__proto__",
      "<rack>",
      `\${env:PW}`,
    );
    fc.assert(
      fc.property(fc.array(token, { maxLength: 40 }), (tokens) => void problems(`name${tokens.join("")}`)),
      { numRuns: 300 },
    );
  });
});
