import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, describe, expect, test } from "vitest";
import { decodeText } from "#adapters/files/decode.ts";
import { readBytes, readBytesSync, readText, readTextSync } from "#adapters/files/read.ts";

const folder = mkdtempSync(join(tmpdir(), "lightsout-files-"));
afterAll(() => rmSync(folder, { recursive: true }));
const saved = (content: Uint8Array | string) => {
  writeFileSync(join(folder, "file"), content);
  return join(folder, "file");
};
const utf16 = (text: string) => Buffer.from(text, "utf16le");
const latin1 = (text: string) => Buffer.from(text, "latin1");

describe.each([
  ["at once", async (...given: Parameters<typeof readText>) => readTextSync(...given)],
  ["in the background", readText],
])("a file that is read %s", (_, read) => {
  const text = "rack: Zürich 𝟙\nrow: 2\n";
  test.each([
    ["UTF-8", text],
    ["UTF-8 with a mark", `\uFEFF${text}`],
    ["UTF-16 LE with a mark", utf16(`\uFEFF${text}`)],
    ["UTF-16 BE with a mark", utf16(`\uFEFF${text}`).swap16()],
    ["UTF-16 LE", utf16(text)],
    ["UTF-16 BE", utf16(text).swap16()],
    ["lines that end in CR", text.replaceAll("\n", "\r")],
    ["two files joined by Windows", `\uFEFF${text.replace("row", "\uFEFFrow")}\x1a`],
  ])("is the same text in %s", async (_, content) => expect(await read(saved(content), "login")).toBe(text));

  test("may be empty, or as large as the limit", async () => {
    expect(await read(saved(""), "secret")).toBe("");
    expect(await read(saved("x".repeat(65_536)), "secret")).toHaveLength(65_536);
  });

  test("is refused by its size, with its name, its size and the limit", async () => {
    const file = saved("");
    truncateSync(file, 3 * 2 ** 30);
    await expect(read(file, "inventory")).rejects.toThrow(`${file} has 3221225472 bytes; the limit is 16777216`);
  });

  test("is refused if it is a folder or absent", async () => {
    await expect(read(folder, "login")).rejects.toThrow("it is a folder");
    await expect(read(join(folder, "none"), "login")).rejects.toMatchObject({ code: "LO_CONFIG", systemCode: "ENOENT" });
  });
});

test("a device without an end is read only up to the limit", async () => {
  const message = "/dev/zero has more than 65536 bytes; the limit is 65536";
  expect(() => readBytesSync("/dev/zero", "secret")).toThrow(message);
  await expect(readBytes("/dev/zero", "secret")).rejects.toThrow(message);
});

test("a pipe is read to its end", async () => {
  const pipe = join(folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const text = "0123456789".repeat(30_000);
  expect((await Promise.all([readText(pipe, "login"), writeFile(pipe, text)]))[0]).toBe(text);
});

test("only a table may be in Windows-1252, and it keeps its line ends", () => {
  const content = latin1("name\rZ\xfcrich \x96 \x80\r");
  expect(decodeText(content, "inventory")).toEqual({ text: "name\rZürich – €\r", encoding: "windows-1252", marked: false });
  expect(() => decodeText(content, "configuration")).toThrow("is not UTF-8");
});

test.each([
  ["inventory", latin1("PK\x03\x04\x14\0"), "a workbook (xlsx or ods)"],
  ["inventory", latin1("\xd0\xcf\x11\xe0\xa1\xb1"), "an Excel workbook (xls)"],
  ["inventory", latin1("name\nZ\xc3\xbcrich\nK\xf6ln\n"), "is not UTF-8"],
  ["inventory", latin1("name\nZ\x81rich\n"), "is not UTF-8"],
  ["configuration", gzipSync("site: a"), "gzip"],
  ["configuration", latin1("{\\rtf1\\ansi site: a}"), "rich text"],
  ["configuration", latin1("\xff\xfe\0\0a\0\0\0"), "UTF-32"],
  ["configuration", Buffer.concat([latin1("site: a\n"), utf16("keep: 1d\r\n")]), "changes to UTF-16 in line 2"],
  ["configuration", utf16("\uFEFFsite: a").subarray(0, -1), "cut off"],
  ["configuration", Buffer.concat([utf16("\uFEFFsite: a\n"), latin1("keep: 10d\n")]), "ends in another encoding"],
  ["configuration", Buffer.alloc(100), "is not a text file"],
  ["certificate", latin1("0\x82\x01\x0a"), "DER"],
  ["secret", utf16("hunter2"), "UTF-16 without a byte order mark"],
  ["secret", latin1("hunter2\xe4"), "is not UTF-8"],
] as const)("what is no text of a %s is named (%#)", (kind, content, cause) => {
  expect(() => decodeText(content, kind)).toThrow(cause);
  expect(() => decodeText(content, kind)).not.toThrow("hunter2");
});

test("a secret loses its mark and nothing else", () => {
  expect(decodeText(utf16("\uFEFF pä\rss\x1a"), "secret").text).toBe(" pä\rss\x1a");
});
