import { expect, test } from "vitest";
import { findPasted, parseOneDocument } from "#adapters/files/yaml.ts";

/** `_` stands for a non-breaking space. */
const pasted = (text: string) => text.replaceAll("_", "\u00a0");

test.each([
  ["```yaml\na: s3cret\n```\n", "line 1: This line is a Markdown code fence"],
  ["Try this:\n\n```\na: s3cret\n```\n", "line 3: This line is a Markdown code fence"],
  ["a: s3cret\n```\n", "line 2: This line is a Markdown code fence"],
  ["a:\n__b: s3cret\n", "line 2: Found a non-breaking space (U+00A0)"],
  ["a: |\n  x\nb:_s3cret\n", "line 3: Found a non-breaking space"],
  ["a:\n  -_s3cret\n", "line 2: Found a non-breaking space"],
  ["a: s3cret_# note\n", "line 1: Found a non-breaking space"],
  ["a: {b: 1,_c: s3cret}\n", "line 1: Found a non-breaking space"],
  ["a: 1\n\u200bb: s3cret\n", "line 2: Found a special space (U+200B)"],
  ["a:\n\tb: s3cret\n", "line 2: A tab is used to indent"],
  ["a: 1\nb: 'x\n", "cannot be read (not YAML): line"],
  ["a: 1\nb: 2\na: s3cret\n", "line 3: The key is given twice"],
  ["a: 1\n---\nb: s3cret\n", "line 2: A second document begins here"],
  ["a: *s3cret\n", "its aliases cannot be resolved"],
])("the cause in %j is named, and nothing is quoted", (text, cause) => {
  expect(() => parseOneDocument(pasted(text), "file")).toThrow(cause);
  expect(() => parseOneDocument(pasted(text), "file")).not.toThrow("s3cret");
});

test.each(["# note:_x\na: 1", 'a: "b:_c"', "a: 750_W", "a: | # note\n  _b:_c\nd: 1", "a: >\n  ```\n"])(
  "%j is not taken for pasted",
  (text) => {
    expect(findPasted(pasted(text))).toBeUndefined();
  },
);

test("empty documents around the one do not count", () => {
  expect(parseOneDocument("---\n---\na: &a {b: 1}\nc: {<<: *a}\n---\n# end\n", "file")).toEqual({ a: { b: 1 }, c: { b: 1 } });
  expect(parseOneDocument("", "file")).toBeUndefined();
});
