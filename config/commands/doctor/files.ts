import { accessSync, constants, existsSync, statSync } from "node:fs";
import { bareValue } from "#adapters/files/decode.ts";
import { orFileError } from "#adapters/files/error.ts";
import { readTextSync } from "#adapters/files/read.ts";
import { inspectFile } from "#adapters/machineconfig/offline.ts";
import { shellWord } from "#events";
import type { LoadedConfig } from "../../load.ts";
import { isPipe, readableByAll } from "../../schema/file-access.ts";
import { type NamedFile, namedFiles } from "../../schema/paths.ts";
import { type DoctorFinding, failure, ok, warning } from "./check.ts";

type Named = Pick<NamedFile, "path" | "what" | "secret" | "needed">;

/**
 * Checks that the files named in the configuration can be read, and that not every user can read the secret ones. Loading the configuration
 * has already made sure that other users cannot change them.
 */
export function checkFiles({ config, secretFiles }: Pick<LoadedConfig, "config" | "secretFiles">): readonly DoctorFinding[] {
  const secrets = [...secretFiles].map((path): Named => ({ path, what: "a secret", secret: true, needed: "use" }));
  const all = [...secrets, ...namedFiles(config).filter(({ kind, path }) => kind === "file" && !secretFiles.has(path))];
  const troubles = [...all.flatMap((named) => judge(named) ?? []), ...[...secretFiles].flatMap(strayBlanks), ...foreignFiles(config)];
  if (troubles.length > 0) return troubles;
  const there = all.filter(({ path }) => existsSync(path));
  if (there.length === 0) return [ok("files", "no other files are needed to start")];
  const secret = there.filter((named) => named.secret).length;
  return [ok("files", `${there.length} of the referenced files can be read; ${secret} of them are secret, and protected from other users`)];
}

/** White space around a secret is part of it, but rarely meant. Several lines are a key or a certificate, where it does no harm. */
function strayBlanks(path: string): DoctorFinding[] {
  const text = isPipe(path) ? undefined : orFileError(() => bareValue(readTextSync(path, "secret")));
  if (typeof text !== "string" || text === text.trim() || text.trim().includes("\n")) return [];
  const [side, blank] = text === text.trimEnd() ? ["starts", text.charAt(0)] : ["ends", text.slice(-1)];
  const seen = `${path} ${side} with ${/[\r\n]/.test(blank) ? "a blank line" : "white space"}, which is used as part of the secret`;
  return [warning("files", seen, "Remove it, unless the secret really contains it")];
}

/** Finds bases and patches that are encrypted, templates, or the input of another tool. */
function foreignFiles({ machines }: LoadedConfig["config"]): DoctorFinding[] {
  const files = new Set(machines.flatMap(({ talos }) => (talos ? [talos.base ?? [], talos.patches].flat() : [])));
  return [...files].flatMap((file) => inspectFile(file).foreign ?? []).map(({ fix, message }) => failure("files", message, fix));
}

function judge({ path, needed, secret, what }: Named): DoctorFinding | undefined {
  if (!existsSync(path)) {
    if (needed === "made") return undefined;
    const todo = "Correct the path, or create the file; paths are relative to the folder of the configuration";
    return failure("files", `${path}, ${what}, does not exist`, todo);
  }
  try {
    accessSync(path, constants.R_OK);
  } catch {
    return failure(
      "files",
      `${path}, ${what}, cannot be read by this user`,
      "Run doctor as the user that runs Lightsout, or let this user read it",
    );
  }
  const open = secret ? readableByAll(path) : undefined;
  return open && warning("files", `${what}: ${open.message}`, open.fix);
}

/** Warns if the STOP file exists. */
export function checkStop(stopFile: string): DoctorFinding {
  const found = statSync(stopFile, { throwIfNoEntry: false });
  if (!found) return ok("STOP file", `${stopFile} does not exist: actions are allowed`);
  return warning(
    "STOP file",
    `${stopFile} has existed since ${found.mtime.toISOString()}: all actions are blocked`,
    `When it is safe: rm ${shellWord(stopFile, "path")}`,
  );
}
