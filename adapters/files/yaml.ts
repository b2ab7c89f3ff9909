import { CST, type Document, isScalar, Lexer, LineCounter, type ParseOptions, parseAllDocuments, type SchemaOptions, visit } from "yaml";
import { FileError } from "./error.ts";
import { explainSyntax } from "./yaml-errors.ts";

/** A fault in the syntax of a text. Quotes nothing of it. */
export interface Mistake {
  readonly offset: number;
  readonly message: string;
  readonly fix: string;
}

const oddSpace = "[\\u00a0\\u2000-\\u200b\\u202f\\u205f\\u2060\\u3000]";
/** Where YAML needs a space: in the indentation, after a colon, before a comment, and before a key inside { }. */
const misplaced = new RegExp(`${oddSpace}(?:(?<=^[ -]*.|:.)|(?=#)|(?<=[,{] *.)(?=[\\w-]+:))`, "gm");

/** Finds what copying from a web page or a chat leaves in YAML. The parser would complain of something else, or of nothing. */
export function findPasted(text: string): Mistake | undefined {
  const suspects = [...text.matchAll(/^(?:```|~~~)/gm), ...text.matchAll(misplaced)].map(({ index }) => index).sort((a, b) => a - b);
  const offset = suspects.length === 0 ? undefined : firstUnquoted(text, suspects);
  if (offset === undefined) return undefined;
  if (/[`~]/.test(text.charAt(offset)))
    return { offset, message: "This line is a Markdown code fence", fix: "Remove the fences, and any text outside them" };
  const code = text.charCodeAt(offset).toString(16).toUpperCase().padStart(4, "0");
  return {
    offset,
    message: `Found a ${code === "00A0" ? "non-breaking" : "special"} space (U+${code}) where YAML needs an ordinary space`,
    fix: "Replace all of them with ordinary spaces. They come from copying out of a web page or a document",
  };
}

/** The first of the sorted offsets that is not in a comment, in quotes or in a block of text. */
function firstUnquoted(text: string, offsets: readonly number[]): number | undefined {
  let [end, next, afterHeader, previous] = [0, 0, false, ""];
  for (const token of new Lexer().lex(text)) {
    // The lexer puts a mark before each plain value and each block of text. Its marks are not in the text.
    const isValue = previous === CST.SCALAR;
    previous = token;
    if (token === CST.SCALAR || token === CST.DOCUMENT || token === CST.FLOW_END) continue;
    end += token.length;
    for (; (offsets[next] ?? end) < end; next += 1) if (isValue && !afterHeader) return offsets[next];
    afterHeader = !isValue && (afterHeader || CST.tokenType(token) === "block-scalar-header");
  }
  return undefined;
}

export type Refuse = (mistake: Mistake) => FileError;

/** How a program turns YAML into values. */
export interface Dialect {
  readonly options: ParseOptions & SchemaOptions;
  read(document: Document.Parsed, source: string, refuse: Refuse): unknown;
}

/** YAML 1.2 with merges. */
const standard: Dialect = {
  options: { merge: true },
  read(document, _, refuse) {
    const repeated = findRepeatedKey(document);
    if (repeated !== undefined) throw refuse({ offset: repeated, message: "The key is given twice", fix: "Remove one of them" });
    try {
      return document.toJS();
    } catch {
      throw refuse({ offset: document.range[0], message: "its aliases cannot be resolved", fix: "Replace each alias (*) with its value" });
    }
  },
};

/**
 * Parses a file of another program that holds one YAML document; empty ones around it do not count. Throws `FileError`, which names the
 * line and quotes nothing, because it may be a secret.
 */
export function parseOneDocument(text: string, file: string, dialect = standard): unknown {
  const { documents, refuse } = parse(text, file, dialect, "one");
  const pasted = findPasted(text);
  if (pasted) throw refuse(pasted);
  const [first, second] = documents.filter(({ value }) => value !== null);
  if (second) throw refuse({ offset: second.offset, message: "A second document begins here", fix: "Put each document in its own file" });
  return first?.value;
}

/** As `parseOneDocument`, for a file with any number of documents. An empty one is `null`. */
export const parseEachDocument = (text: string, file: string, dialect: Dialect): unknown[] =>
  parse(text, file, dialect, "many").documents.map(({ value }) => value);

interface Parsed {
  readonly documents: readonly { readonly offset: number; readonly value: unknown }[];
  readonly refuse: Refuse;
}

function parse(text: string, file: string, dialect: Dialect, holds: "one" | "many"): Parsed {
  const lines = new LineCounter();
  const refuse: Refuse = ({ fix, message, offset }) => {
    const { line } = lines.linePos(offset);
    const number = all.findLastIndex(({ range }, index) => index === 0 || range[0] <= offset) + 1;
    const place = holds === "many" ? `document ${number}, line ${line}` : `line ${line}`;
    return new FileError(file, `cannot be read (not YAML): ${place}: ${message}`, { hint: fix, line });
  };
  // The parser's own search for repeated keys compares all with all.
  const all = parseAllDocuments(text, {
    ...dialect.options,
    lineCounter: lines,
    logLevel: "silent",
    prettyErrors: false,
    uniqueKeys: false,
  });
  const [error] = all.flatMap(({ errors }) => errors);
  if (error) throw refuse(findPasted(text) ?? { offset: error.pos[0], ...explainSyntax(error.code) });
  const documents = all.map((document) => ({ offset: document.range[0], value: dialect.read(document, text, refuse) }));
  return { documents, refuse };
}

function findRepeatedKey(document: Document): number | undefined {
  let offset: number | undefined;
  visit(document, {
    Map(_, { items }) {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        if (seen.has(key.value)) offset ??= key.range?.[0];
        seen.add(key.value);
      }
    },
  });
  return offset;
}
