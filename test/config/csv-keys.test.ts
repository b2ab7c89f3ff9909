import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkImage } from "#adapters/power/firmware/image.ts";
import { ConfigError, loadConfig } from "#config/load.ts";
import { readMachinesCsv } from "#config/schema/machines-csv.ts";
import { editorErrors } from "./editor.ts";

function load(csv: string, yaml = "machines: ./machines.csv\n") {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-csv-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, "machines.csv"), csv);
  writeFileSync(join(folder, "lightsout.yaml"), yaml);
  const { config, warnings } = loadConfig(join(folder, "lightsout.yaml"), { env: {} });
  return { machine: config.machines[0], warnings: warnings.map(({ fix, line, message, path }) => `${line} ${path}: ${message} → ${fix}`) };
}

/** The errors of a file, or else its warnings. */
function reportsOf(csv: string): string {
  try {
    return load(csv).warnings.join("\n");
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map(({ message, path }) => `${path}: ${message}`).join("\n");
  }
}

const reference = readFileSync(new URL("../../docs/reference/configuration.md", import.meta.url), "utf8");
const table = /generated: machine-keys -->(.*?)<!-- end/s.exec(reference)?.[1] ?? "";
const documented = Array.from(table.matchAll(/^\| `([^`]+)`/gm), ([, key = ""]) => key.replace("<name>", "mine"));

test("every documented key of a machine is read from a column, or is reported by its name", () => {
  expect(documented).toEqual(expect.arrayContaining(["firmware.bios.version", "gpuFaults.upTo", "checks.mine.job"]));
  const maps = ["firmware.settings.Boot Mode", "talos.labels.zone", "talos.taints.gpu", "mains.options.lanplus"];
  for (const key of [...documented.filter((one) => one !== "name"), ...maps]) {
    const csv = `name,${key}\nelk,x1\n`;
    const isSection = /\.meta\b/.test(key) || [...documented, ...maps].some((other) => other.startsWith(`${key}.`));
    if (isSection) {
      expect(reportsOf(csv), key).toContain(key);
      continue;
    }
    const { problems, value, warnings } = readMachinesCsv("machines.csv", Buffer.from(csv));
    const path = key.replace(/^mains\./, "mains.0.").split(".");
    expect([...problems, ...warnings], key).toEqual([]);
    expect(value, key).toHaveProperty([0, ...path], expect.toBeOneOf(["x1", ["x1"]]));
  }
});

test("columns of firmware, GPU faults, checks and schematics mean what they mean in YAML", () => {
  const columns = {
    "firmware.model": "PowerEdge R740",
    "firmware.bios.version": "2.22.2",
    "firmware.settings.Hyper-Threading[ALL]": "Disable",
    "gpuFaults.wait": "1h",
    gpuFaults: "reboot",
    "Checks.DB.v2.Objects.Api Version": "v1",
    "checks.db.v2.objects.kind": "Pod",
    "checks.db.v2.condition": "true",
    "checks.db.v2.when": "before after",
    "talos.schematic": "ab".repeat(32),
    "talos.schematic.kernelArgs": '"console=ttyS0,115200 quiet"',
  };
  const yaml = `machines:
  elk:
    firmware: { model: PowerEdge R740, bios: { version: 2.22.2 }, settings: { "Hyper-Threading[ALL]": Disable } }
    gpuFaults: { upTo: reboot, wait: 1h }
    checks: { db.v2: { objects: { apiVersion: v1, kind: Pod }, condition: "true", when: [before, after] } }
    talos: { schematic: { id: ${"ab".repeat(32)}, kernelArgs: ["console=ttyS0,115200", quiet] } }
`;
  const fromCsv = load(`name,${Object.keys(columns)}\nelk,${Object.values(columns)}\n`);
  expect(fromCsv).toEqual(load("", yaml));
  expect(fromCsv).toMatchObject({ warnings: [], machine: { firmware: [{ bios: { version: "2.22.2" } }], gpuFaults: { upTo: "reboot" } } });
});

test.for([
  ["firmware.bios.version", "latest", /^2 .*is not an exact version\. Until this is fixed.*: firmware\.bios\.version →/],
  ["Firmware BIOS Image", "bios.exe", /Until this is fixed.*: firmware\.bios\.image →/],
  ["firmware.model,Firmware Model", "R740,R740", /The column is given twice\. Until this is fixed/],
  ["firmware.bios.verison", "2.22.2", /"firmware.bios.verison" is not a known key, so .* Did you mean firmware\.bios\.version\?/],
  ["firmware.vendor", "Dell", /"firmware.vendor" is not a known key, so its column is not read/],
  ["Checks", "3", /"Checks" does not fit into a cell, so .* such as checks\.<name>\./],
  ["firmware.settings.Redirection,Owner", "None,sam", /"None" is read as empty → .* write 'None/],
] as const)("a file of 0.5.0 with the column %s still loads, with a warning", ([column, cell, warning]) => {
  const { machine, warnings } = load(`name,gpuFaults.upTo,${column}\nelk,reboot,${cell}\n`);
  expect(warnings).toContainEqual(expect.stringMatching(warning));
  expect([machine?.firmware, machine?.gpuFaults?.upTo]).toEqual([undefined, "reboot"]);
});

test("a short form and the key that it stands for are not both read", () => {
  const { machine, warnings } = load("name,gpuFaults.upTo,gpuFaults\nelk,mains,reboot\n");
  expect([machine?.gpuFaults?.upTo, warnings]).toEqual(["reboot", [expect.stringContaining("This cannot be combined with gpuFaults")]]);
});

test.for([
  ["name,firmware.bios.version,gpus\nelk,latest,many\n", undefined],
  ["name,talos.schematic.id\nelk,short\n", undefined],
  ["name,BIOS\nelk,latest\n", "machines: ./machines.csv\ncolumns: { BIOS: firmware.bios.version }\n"],
] as const)("a file that no release has loaded is refused: %j", ([csv, yaml]) => {
  expect(() => load(csv, yaml)).toThrow(ConfigError);
});

const withFirmware = (entry: object) => JSON.stringify({ pools: { gpu: { firmware: [entry] } }, machines: { elk: { pool: "gpu" } } });

test("a BIOS setting has any name that its BMC gives it", () => {
  const names = [
    "Hyper-Threading[ALL]",
    "Intel® VT for Directed I/O (VT-d)",
    "R&D$Mode",
    'Wait For "F1" If Error',
    "(P2-NVMe) Slot's OpROM",
  ];
  const settings = Object.fromEntries(names.map((name) => [name, "Disabled"]));
  expect(load("", withFirmware({ settings })).machine?.firmware).toEqual([{ settings }]);
  expect(editorErrors(withFirmware({ settings }))).toEqual([]);
  expect(() => load("", withFirmware({ settings: { "Boot\nMode": "Uefi" } }))).toThrow("Write the name as the BMC reports it");
});

test.for(["https://downloads.example/bios.exe", "S3://images/bios.exe", "ftp://sam:hunter2@files.example/bios.exe"])(
  "the image %s gets a warning, and no update takes it",
  async (image) => {
    const sha256 = "0a".repeat(32);
    const inPool = load("", withFirmware({ model: "R740", bios: { version: "2", image, sha256 } }));
    const inCsv = load(`name,firmware.model,firmware.bmc.version,firmware.bmc.image,firmware.bmc.sha256\nelk,R740,2,${image},${sha256}\n`);
    expect(inPool.warnings).toEqual([expect.stringMatching(/pools\.gpu\.firmware.*bios\.image: .* is a URL.* → Download the file/)]);
    expect(inCsv.warnings).toEqual([expect.stringMatching(/^2 machines\.elk\.firmware\.bmc\.image: .* is a URL/)]);
    const refusal = await checkImage(inPool.machine?.firmware?.[0]?.bios?.image ?? expect.unreachable()).catch((error: Error) => error);
    expect(refusal).toMatchObject({ code: "LO_FIRMWARE_IMAGE", message: expect.stringContaining("is a URL") });
    expect(`${refusal} ${inPool.warnings}`).not.toContain("hunter2");
  },
);
