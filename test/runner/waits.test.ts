import { expect, test } from "vitest";
import { files, read } from "#test/docs/pages.ts";

/** The text of each call that repeats a check in real time. */
function waitsIn(source: string): string[] {
  return [...source.matchAll(/(vi\s*\.wait(For|Until)|expect\s*\.poll)\(/g)].map(({ 0: start, index }) => {
    let end = index + start.length;
    for (let depth = 1; depth > 0 && end < source.length; end += 1) depth += { "(": 1, ")": -1 }[source[end]] ?? 0;
    return source.slice(index, end);
  });
}

function isShort(call: string): boolean {
  const [, limit] = /(?:timeout: |, )(\d[\d_]*)(?:, interval: \d+)?[\s,}]*\)$/.exec(call) ?? [];
  // Vitest's own limit is one second. vitest.config.ts can raise it only for `expect`.
  return limit === undefined ? call.startsWith("vi") : Number(limit.replaceAll("_", "")) < 30_000;
}

test("no test gives up on a condition in less than 30 s, which a busy host may need", () => {
  const waits = files("test/**/*.ts").flatMap((file) => waitsIn(read(file)).map((call) => ({ file, call })));
  expect(waits.length).toBeGreaterThan(50);
  expect(waits.filter(({ call }) => isShort(call))).toEqual([]);
});
