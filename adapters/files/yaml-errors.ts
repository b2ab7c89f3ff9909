import type { ErrorCode } from "yaml";

const quote = "Put the value in quotes";

/** Messages for the parser's error codes. The parser's own messages are not used, because they quote the text, which may be a secret. */
const meanings: { readonly [Code in ErrorCode]?: readonly [message: string, fix: string] } = {
  ALIAS_PROPS: ["An alias (*name) is next to an anchor or a tag", quote],
  BAD_ALIAS: ["An alias (*) has no usable name", quote],
  BAD_DQ_ESCAPE: ["This backslash in double quotes does not begin a known escape", "Write \\\\ for a backslash, or use single quotes"],
  BAD_INDENT: [
    "The indentation does not match the lines around it",
    "Indent everything that belongs together by the same number of spaces",
  ],
  BAD_SCALAR_START: ["A value cannot begin with this character", quote],
  BLOCK_AS_IMPLICIT_KEY: [
    "A key and its value begin here where only a value is allowed",
    "Indent it below its key, or put the value in quotes",
  ],
  BLOCK_IN_FLOW: ["There are indented lines inside { } or [ ]", "Write the inside of { } and [ ] with commas"],
  DUPLICATE_KEY: ["The key is given twice", "Remove one of them"],
  MISSING_CHAR: [
    "Something is not closed or not separated",
    "Look for a missing quote, bracket, comma or colon here or in the lines above",
  ],
  MULTILINE_IMPLICIT_KEY: ["A key extends over several lines", "Write a key and its colon on one line"],
  MULTIPLE_DOCS: ["The file contains more than one document", "Remove the line ---"],
  RESOURCE_EXHAUSTION: ["This is nested too deeply", "Look for repeated [, { or - signs"],
  TAB_AS_INDENT: ["A tab is used to indent", "Indent with spaces"],
  UNEXPECTED_TOKEN: ["YAML does not expect this here", "Look for a missing comma, a stray bracket or a value that needs quotes"],
};

/** Says what an error of the YAML parser means. */
export function explainSyntax(code: ErrorCode): { readonly message: string; readonly fix: string } {
  const [message, fix] = meanings[code] ?? [`The YAML is not valid (${code})`, "Compare this line with those around it"];
  return { message, fix };
}
