import { expect, test } from "vitest";
import { abridged, counted, listed, plural } from "#events";

test("a noun follows its count", () => {
  expect([counted(0, "pod"), counted(1, "pod"), counted(2, "entry", "entries")]).toEqual(["0 pods", "1 pod", "2 entries"]);
  expect([plural(1, "is", "are"), plural(2, "is", "are")]).toEqual(["is", "are"]);
});

test("a long list says how many items it leaves out", () => {
  expect([abridged([..."ba"], 2), abridged([..."cba"], 2), abridged([..."abc"], 1, "; ")]).toEqual([
    "b, a",
    "c, b and 1 more",
    "a; and 2 more",
  ]);
  expect([listed([..."fedcba"]), listed([..."gfedcba"])]).toEqual(["a, b, c, d, e, f", "a, b, c, d, e and 2 more"]);
});
