import { isUtf8 } from "node:buffer";
import { FileError } from "./error.ts";
import { type FileKind, type FileRules, fileKinds } from "./kinds.ts";

export type Encoding = "utf-8" | "utf-16le" | "utf-16be" | "windows-1252";

export interface Decoded {
  /** Without a byte order mark. */
  readonly text: string;
  readonly encoding: Encoding;
  /** Whether the file begins with a byte order mark. */
  readonly marked: boolean;
}

const saveAsUtf8 = "Save it as UTF-8";
const saveSheet = 'In the spreadsheet, save it as "CSV UTF-8", and use that file';

/** Files that people take for text, by their first bytes. */
const formats: readonly { readonly start: string; readonly is: string; readonly fix?: string; readonly only?: FileKind }[] = [
  { start: "PK\x03\x04", is: "a workbook (xlsx or ods) or another ZIP archive", fix: saveSheet, only: "inventory" },
  { start: "\xd0\xcf\x11\xe0", is: "an Excel workbook (xls)", fix: saveSheet, only: "inventory" },
  { start: "PK\x03\x04", is: "a ZIP archive, such as an xlsx or a docx" },
  { start: "\xd0\xcf\x11\xe0", is: "a Microsoft Office document" },
  { start: "\x1f\x8b", is: "compressed with gzip", fix: "Unpack it with gunzip" },
  { start: "%PDF-", is: "a PDF" },
  { start: "{\\rtf", is: "rich text (RTF)", fix: "Save it as plain text; in TextEdit: Format, Make Plain Text" },
  { start: "\0GITCRYPT", is: "encrypted with git-crypt", fix: "Run: git-crypt unlock" },
  { start: "0\x82", is: "binary (DER or PKCS #12)", fix: "Convert it to PEM with openssl", only: "certificate" },
  { start: "\xff\xfe\0\0", is: "UTF-32", fix: saveAsUtf8 },
  { start: "\0\0\xfe\xff", is: "UTF-32", fix: saveAsUtf8 },
];

const marks: readonly (readonly [string, Encoding])[] = [
  ["\xef\xbb\xbf", "utf-8"],
  ["\xff\xfe", "utf-16le"],
  ["\xfe\xff", "utf-16be"],
];

/** The error for a file beyond the limit of its kind. The size of a pipe or a device is not known. */
export function tooLarge(file: string, kind: FileKind, size?: number): FileError {
  const { fix, limit } = fileKinds[kind];
  return new FileError(file, `has ${size ?? `more than ${limit}`} bytes; the limit is ${limit}`, { hint: fix });
}

/**
 * Turns the content of a file into text: UTF-8 or UTF-16, with or without a byte order mark. Throws `FileError`.
 *
 * @param file its name in messages
 */
export function decodeText(content: Uint8Array, kind: FileKind, file = "The file"): Decoded {
  const { fix, form, limit }: FileRules = fileKinds[kind];
  if (content.length > limit) throw tooLarge(file, kind, content.length);
  const bytes = Buffer.from(content.buffer, content.byteOffset, content.length);
  const head = bytes.toString("latin1", 0, 16);
  const format = formats.find(({ only = kind, start }) => only === kind && head.startsWith(start));
  if (format) throw new FileError(file, `is ${format.is}, which Lightsout does not read`, { hint: format.fix ?? fix });

  const marked = marks.find(([mark]) => head.startsWith(mark))?.[1];
  const wide = marked ? undefined : utf16Of(bytes);
  if (wide && form === "secret") throw new FileError(file, "seems to be UTF-16 without a byte order mark", { hint: saveAsUtf8 });
  const encoding = marked ?? wide ?? (form === "table" && isWindows1252(bytes) ? "windows-1252" : "utf-8");
  const whole = encoding === "windows-1252" ? fromWindows1252(bytes) : fromUnicode(bytes, encoding);
  if (whole === undefined || whole.includes("\0")) throw notText(file, bytes, encoding, fix);
  const text = tidy(whole, form);
  // With an empty list of authorities, Node would trust every public one.
  if (kind === "certificate" && text === "") throw new FileError(file, "is empty: it holds no certificate and no key", { hint: fix });
  return { text, encoding, marked: marked !== undefined };
}

/** Our files are mostly ASCII, of which UTF-16 makes every other byte zero. */
function utf16Of(bytes: Buffer): Encoding | undefined {
  // Otherwise a short file in UTF-8, with lines in UTF-16 appended, would pass.
  if (!bytes.subarray(0, 2).includes(0)) return undefined;
  const start = bytes.subarray(0, 1024);
  const zeros = (parity: number): number => start.filter((byte, index) => byte === 0 && index % 2 === parity).length / start.length;
  const [even, odd] = [zeros(0), zeros(1)];
  if (Math.max(even, odd) > 0.3 && Math.min(even, odd) < 0.05) return odd > even ? "utf-16le" : "utf-16be";
  return undefined;
}

function fromUnicode(bytes: Buffer, encoding: Encoding): string | undefined {
  // A line in ASCII that was appended to UTF-16 would be read as Chinese.
  if (encoding !== "utf-8" && /^[ -~\r\n]{5}\n$/.test(bytes.subarray(-6).toString("latin1"))) return undefined;
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Not if it has a byte that Windows-1252 lacks, or letters in UTF-8 beside the others: two exports that were joined. */
const isWindows1252 = (bytes: Buffer): boolean =>
  !isUtf8(bytes) && !/[\x81\x8d\x8f\x90\x9d]|[\xc2\xc3][\x80-\xbf]|\xe2[\x80-\x82][\x80-\xbf]/.test(bytes.toString("latin1"));

// The TextDecoder of some releases of Node reads Windows-1252 as Latin-1, which lacks these characters.
const from0x80 = "€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ";
const fromWindows1252 = (bytes: Buffer): string =>
  bytes.toString("latin1").replaceAll(/[\x80-\x9f]/g, (byte) => from0x80.charAt(byte.charCodeAt(0) - 0x80));

/** Turns a text into the content of a file that is saved as it was read. If Windows-1252 lacks a character, it becomes UTF-8 with a mark. */
export function encodeText({ encoding, marked, text }: Decoded): Buffer {
  if (encoding === "windows-1252") {
    const toByte = (letter: string) => (from0x80.includes(letter) ? String.fromCharCode(0x80 + from0x80.indexOf(letter)) : "?");
    const bytes = Buffer.from(text.replaceAll(/[\u0100-\uffff]/g, toByte), "latin1");
    return fromWindows1252(bytes) === text ? bytes : Buffer.from(`\uFEFF${text}`);
  }
  const bytes = Buffer.from(marked ? `\uFEFF${text}` : text, encoding === "utf-8" ? "utf8" : "utf16le");
  return encoding === "utf-16be" ? bytes.swap16() : bytes;
}

function notText(file: string, bytes: Buffer, encoding: Encoding, fix: string): FileError {
  if (encoding.startsWith("utf-16"))
    return new FileError(file, "begins as UTF-16, but is cut off or ends in another encoding", { hint: saveAsUtf8 });
  const lines = bytes.toString("latin1").split(/\r\n?|\n/);
  if (!bytes.includes(0)) {
    const line = lines.findIndex((one) => !isUtf8(Buffer.from(one, "latin1"))) + 1;
    return new FileError(file, "is not UTF-8", { hint: `${saveAsUtf8}: line ${line} has a character in another encoding`, line });
  }
  const line = lines.findIndex((one) => one.includes("\0")) + 1;
  const rest = Buffer.from(lines[line - 1] ?? "", "latin1");
  if (line === 1 || rest.length < 4 || !utf16Of(rest)) return new FileError(file, "is not a text file", { hint: fix });
  const hint = "Retype those lines in an editor, and save the file as UTF-8; >> in Windows PowerShell appends UTF-16";
  return new FileError(file, `changes to UTF-16 in line ${line}`, { hint, line });
}

function tidy(text: string, form: FileRules["form"]): string {
  if (form === "secret") return text.replace(/^\uFEFF+/, "");
  // Files that were joined have a mark at the start of each, and `copy` of Windows ends them with Ctrl-Z.
  const joined = text.replaceAll(/^\uFEFF+/gm, "");
  const plain = joined.endsWith("\x1a") ? joined.slice(0, -1) : joined;
  // The parsers of YAML and PEM do not take a lone CR for a line end. A table keeps its own, because lines are added to it.
  return form === "table" ? plain : plain.replaceAll(/\r(?!\n)/g, "\n");
}

/** A secret or a variable without a byte order mark and one line end. A shell that reads a file from Windows removes only the LF. */
export const bareValue = (text: string): string => text.replaceAll(/^\uFEFF|(\r?\n|\r)$/g, "");

/** Makes the variables that Lightsout itself reads bare. All others stay, because the programs that it starts inherit them. */
export function tidyVariables(env: Record<string, string | undefined>): void {
  for (const [name, value = ""] of Object.entries(env)) {
    if (/^(LIGHTSOUT_|KUBECONFIG$|TALOSCONFIG$)/.test(name)) env[name] = bareValue(value);
  }
}
