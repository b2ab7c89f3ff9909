import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseConfig } from "#config/load.ts";

const folderOf = (version: string): string => join(import.meta.dirname, version, "inventories");

/** The sample files of a release. Beside each, `<file>.jsonl` has the machines that the release read from it. */
export const samplesOf = (version: string): string[] =>
  readdirSync(folderOf(version))
    .filter((name) => /\.(csv|yaml)$/.test(name))
    .map((name) => join(folderOf(version), name));

/** What a sample says about its machines, one line each. */
export function meaningOf(file: string, parse = parseConfig): string {
  const from = { file, folder: import.meta.dirname, env: { BMC_PASSWORD: "sample" } };
  const content = readFileSync(file);
  const { machines } = file.endsWith(".csv") ? parse("machines: ./machines.csv", { ...from, csv: content }) : parse(String(content), from);
  const lines = machines.map(({ address, bmc, domains, gpus, macs, name, node, pet, pool, rack, role, serial, talos, uuid, watts }) => {
    const identity = { name, node, address, serial, uuid, macs, disk: talos?.disk, bmc: bmc && `${bmc.kind} ${bmc.address}` };
    return `${JSON.stringify({ ...identity, role, pool, rack, domains, gpus, watts, pet })}\n`;
  });
  return lines.join("");
}

/** Adds the samples of the previous release to those of a new one, and stores what they mean. */
export function writeInventories(version: string, previous: string): void {
  if (previous !== version) cpSync(folderOf(previous), folderOf(version), { recursive: true, force: false });
  for (const file of samplesOf(version)) writeFileSync(`${file}.jsonl`, meaningOf(file));
}
