import { createPrivateKey, X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { LightsoutError, shellWord } from "#events";
import { FileError, orFileError } from "../../files/error.ts";
import { readTextSync } from "../../files/read.ts";
import { parseOneDocument } from "../../files/yaml.ts";
import { record, text } from "./spec.ts";

/** The talosconfig, as a file or as text. `context` selects one of its contexts; the default is the current context. */
export interface TalosconfigSource {
  readonly file?: string;
  readonly text?: string;
  readonly context?: string;
}

/** One context of a talosconfig, with what TLS needs. The key is a secret. Its endpoints are unused: each machine is asked directly. */
export interface Talosconfig {
  readonly context: string;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly roles: readonly string[];
  /** Start and end of the client certificate's validity, in milliseconds since the epoch. */
  readonly validFrom: number;
  readonly expiresAt: number;
}

/** The file that talosctl would read: `$TALOSCONFIG`, `config` in `$TALOS_HOME` or `~/.talos`, or the file that is mounted into pods. */
export function findTalosconfig(env: Readonly<Record<string, string | undefined>>, exists: (file: string) => boolean = existsSync): string {
  const home = env.TALOS_HOME || join(env.HOME ?? "", ".talos");
  const found = env.TALOSCONFIG || [join(home, "config"), "/var/run/secrets/talos.dev/config"].find((file) => exists(file));
  return found ?? join(home, "config");
}

/** The file is read for every connection, but parsed only when its text has changed. */
const loaded = new WeakMap<TalosconfigSource, { readonly written: string; readonly talosconfig: Talosconfig }>();

/** Reads a talosconfig like talosctl does. Throws `LO_CONFIG`, which names the file and the fix and quotes nothing from the file. */
export function loadTalosconfig(source: TalosconfigSource): Talosconfig {
  const where = source.file ?? "the talosconfig";
  const command = `talosctl${source.file === undefined ? "" : ` --talosconfig ${shellWord(source.file)}`} config`;
  const fail = (why: string, hint = `Check it with: ${command} info`): never => {
    throw new LightsoutError("LO_CONFIG", `${where}: ${why}`, { hint });
  };

  const written = read(source, fail);
  const last = loaded.get(source);
  if (last?.written === written) return last.talosconfig;

  const parsed = orFileError(() => parseOneDocument(written, source.file ?? ""));
  if (parsed instanceof FileError) fail(parsed.reason, parsed.hint);
  const config = record(parsed) ?? fail("is not a talosconfig: it holds no contexts");
  const contexts = record(config.contexts) ?? fail("is not a talosconfig: it holds no contexts");
  const names = Object.keys(contexts);
  const name = source.context ?? text(config.context) ?? "";
  if (name === "") fail("has no current context", `Choose one of ${names.join(", ")} with: ${command} context <name>`);
  const context = Object.hasOwn(contexts, name) ? record(contexts[name]) : undefined;
  if (!context) return fail(`has no context ${name}`, `It has ${names.join(", ") || "none"}: choose one with: ${command} context <name>`);

  if (record(record(context.auth)?.siderov1)) {
    fail(
      `its context ${name} logs in through Omni, which Lightsout does not support`,
      "Use a talosconfig with a client certificate of the cluster itself",
    );
  }
  const pem = (key: "ca" | "crt" | "key") => {
    const decoded = Buffer.from(text(context[key]) ?? "", "base64").toString("latin1");
    return decoded.includes("-----BEGIN ")
      ? decoded
      : fail(`the ${key} of its context ${name} is not a base64-encoded PEM`, renew(command));
  };
  const [ca, cert, key] = [pem("ca"), pem("crt"), relabel(pem("key"))];
  const { subject, validFromDate, validToDate } = judge({ ca, cert, key }, (why) => fail(`${why} of its context ${name}`, renew(command)));
  // Node returns `undefined` for an empty subject, although its types say otherwise.
  const roles = ((subject as string | undefined) ?? "").split("\n").flatMap((line) => (line.startsWith("O=") ? [line.slice(2)] : []));
  const talosconfig = {
    context: name,
    ca,
    cert,
    key,
    roles,
    validFrom: validFromDate.getTime(),
    expiresAt: validToDate.getTime(),
  };
  loaded.set(source, { written, talosconfig });
  return talosconfig;
}

const renew = (command: string) => `Generate a new talosconfig on a control plane with: ${command} new <file>`;

function read({ file, text: given }: TalosconfigSource, fail: (why: string, hint?: string) => never): string {
  if (file === undefined && given === undefined) return fail("no file and no text is given");
  const written = given ?? orFileError(() => readTextSync(file ?? "", "login"));
  return written instanceof FileError ? fail(written.reason, written.hint) : written;
}

/** OpenSSL does not know the label that Talos gives its Ed25519 keys, although they are ordinary PKCS#8 inside. */
const relabel = (pem: string) => pem.replaceAll(/-----(BEGIN|END) ED25519 PRIVATE KEY-----/g, "-----$1 PRIVATE KEY-----");

function judge(pems: { ca: string; cert: string; key: string }, fail: (what: string) => never): X509Certificate {
  const tried = <T>(what: string, make: () => T): T => {
    try {
      return make();
    } catch {
      return fail(`cannot read the ${what}`);
    }
  };
  tried("ca", () => new X509Certificate(pems.ca));
  const cert = tried("crt", () => new X509Certificate(pems.cert));
  const key = tried("key", () => createPrivateKey(pems.key));
  return cert.checkPrivateKey(key) ? cert : fail("the key does not belong to the crt");
}
