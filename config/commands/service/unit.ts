import { createHash } from "node:crypto";
import { chmodSync, existsSync, lstatSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Failure } from "#adapters/cli/mod.ts";
import { readTextSync } from "#adapters/files/read.ts";
import { shellWord } from "#events";
import { packageFolder } from "../../package-folder.ts";
import type { Change, Host } from "./host.ts";
import { service } from "./paths.ts";

const header = "# Written by `lightsout service install`. Make your changes with `systemctl edit lightsout`.\n# sha256 of the rest: ";

/** The checksum tells an older unit of ours, which may be replaced, from one that was edited. */
const withChecksum = (text: string): string => `${header}${createHash("sha256").update(text).digest("hex")}\n${text}`;
const isUnedited = (unit: string): boolean => unit === withChecksum(unit.split("\n").slice(2).join("\n"));

/** A word of `ExecStart=`, as systemd.syntax(7) quotes it. */
const unitWord = (word: string): string => (/^[\w@+./-]+$/.test(word) ? word : JSON.stringify(word).replaceAll("%", "%%"));

/** The package's unit, with the paths of this installation. */
export function renderUnit(host: Host, { node, script }: { readonly node: string; readonly script: string }): string {
  const template = readFileSync(join(packageFolder, "deploy/systemd/lightsout.service"), "utf8");
  const manual = pathToFileURL(join(host.packageFolder, "docs/getting-started/install.md")).href.replaceAll("%", "%%");
  // systemd expands variables in the arguments, but not in the program's path.
  const start = `${unitWord(node)} ${unitWord(script).split("$").join("$$")}`;
  return withChecksum(
    template
      .slice(template.indexOf("[Unit]"))
      .replace(/^Documentation=.*/m, () => `Documentation=${manual}`)
      .replace(/^ExecStart=.* serve /m, () => `ExecStart=${start} serve `),
  );
}

/** The changes that install this unit. Throws if that would lose someone's edits, unless `mayReplace` is set. */
export function unitChanges(host: Host, unit: string, mayReplace: boolean): Change[] {
  const file = host.at(service.unit);
  const present = existsSync(file) ? readTextSync(file, "other") : undefined;
  if (present === unit) return [];
  const write = {
    text: `Write ${service.unit}, with ${/^ExecStart=.*/m.exec(unit)?.[0]}`,
    make(): void {
      writeFileSync(`${file}.new`, unit);
      chmodSync(`${file}.new`, 0o644);
      renameSync(`${file}.new`, file);
    },
  };
  if (present === undefined || isUnedited(present)) return [write];
  if (lstatSync(file).isSymbolicLink() && present === "")
    throw new Failure("failed", "The service is masked", { hint: "To allow it to start, run: systemctl unmask lightsout" });
  if (!mayReplace) {
    throw new Failure("failed", `${service.unit} was edited or installed by hand, and was not replaced`, {
      hint: `Compare it with the new unit: lightsout file lightsout.service | diff - ${shellWord(service.unit)}. Move your changes to \`systemctl edit lightsout\`, then add --replace-unit`,
    });
  }
  let copy = `${service.unit}.old`;
  for (let count = 2; existsSync(host.at(copy)); count += 1) copy = `${service.unit}.old${count}`;
  return [{ text: `Save the present unit as ${copy}`, make: () => writeFileSync(host.at(copy), present) }, write];
}
