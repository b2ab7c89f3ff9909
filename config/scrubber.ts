import { hidden } from "#adapters/machineconfig/arguments.ts";

/** Removes secrets from text: those that it was told, and anything that has the form of one. */
export interface Scrubber {
  add(secret: string): void;
  /** Adds free-form text that may contain a secret. Single short words stay, because they occur in every message. */
  addText(text: string): void;
  scrub(text: string): string;
}

/** A shorter secret would be found in many words. */
const minLength = 4;
/** Each piece of a long secret is hidden by itself, so a value that a message has truncated is found too. */
const pieceLength = 32;
/** How often a part is split again, as in a file with a setting whose value is a URL. */
const maxDepth = 6;
const restOfWord = /[\w+/=%-]*/y;
const ordinaryWord = /^(.{0,7}|[a-z/.-]{0,15}|v?[\d.:/]+)$/i;

type Hide = (text: string) => string;

const replacing =
  (form: RegExp, replacement: string): Hide =>
  (text) =>
    text.replace(form, replacement);

/** Tries `form` once in each match of `word`. Searched in the whole text, it would scan a long word again from every position. */
const within =
  (word: RegExp, form: RegExp): Hide =>
  (text) =>
    text.replace(word, replacing(form, `$1${hidden}`));

const forms: readonly Hide[] = [
  replacing(/-{3,5}BEGIN .*?(-{3,5}END [A-Z ]+-+|$)/gs, hidden),
  within(/:\/\/\S*/g, /^(:\/\/).*(?=@)/),
  // The path of a webhook or topic is its password.
  replacing(/(:\/\/[^\s/?#"]+[/?#])(?!redfish\/)[^\s"]+/g, `$1${hidden}`),
  within(/\/redfish\/[^\s"]*/g, /^(\/redfish\/[^?]*(?:\?|Sessions\/)).+/),
  replacing(/\b(Bearer|Basic) [\w+/=.~-]{8,}/g, `$1 ${hidden}`),
  replacing(/((?:pass(?:word|wd|phrase)?|pwd|secret|token|community|key)=)("[^"]*"|'[^']*'|\S+)/gi, `$1${hidden}`),
  replacing(/(?<!\.)((?:pass(?:word|wd|phrase)|secret|token|api[-_]?key)\\?"?: ?)("[^"]*"|'[^']*'|\S+)/gi, `$1${hidden}`),
  // JSON web tokens and PEM in base64; NATS seeds; bootstrap tokens of Talos and Kubernetes.
  replacing(/\b(eyJ|LS0tLS1)[\w+/=.-]{16,}|\bS[UAO][A-Z2-7]{56}\b|\b[a-z\d]{6}\.[a-z\d]{16}\b/g, hidden),
];

/**
 * Secrets are indexed by their first characters, so that ten thousand passwords cost no more per text than one. A long secret is indexed in
 * pieces, so the work at each position of a text is limited.
 */
export function createScrubber(): Scrubber {
  const known = new Set<string>();
  const lengthsByStart = new Map<string, Set<number>>();
  const index = (piece: string): void => {
    const start = piece.slice(0, minLength);
    known.add(piece);
    lengthsByStart.set(start, (lengthsByStart.get(start) ?? new Set<number>()).add(piece.length));
  };
  const add = (secret: string, depth: number): void => {
    if (secret.length < minLength) return;
    for (const spelling of spellingsOf(secret, pieceLength)) for (const piece of piecesOf(spelling)) index(piece);
    if (depth < maxDepth) for (const part of partsOf(secret)) addText(part.trim(), depth + 1);
  };
  const addText = (text: string, depth: number): void => {
    if (!ordinaryWord.test(text)) add(text, depth);
  };
  /** The end of the word with the longest piece that starts at `at` and ends after `after`; 0 if there is none. */
  const endOfSecret = (text: string, at: number, after: number): number => {
    let longest = 0;
    for (const length of lengthsByStart.get(text.slice(at, at + minLength)) ?? []) {
      const end = at + length;
      if (length > longest && end > after && end <= text.length && known.has(text.slice(at, end))) longest = length;
    }
    if (longest === 0) return 0;
    restOfWord.lastIndex = at + longest;
    restOfWord.test(text);
    return restOfWord.lastIndex;
  };
  const hideKnown = (text: string): string => {
    let result = "";
    let hiddenUntil = 0;
    // Every position is tried, because secrets can overlap.
    for (let at = 0; at < text.length; at += 1) {
      const end = endOfSecret(text, at, hiddenUntil);
      if (end === 0) continue;
      if (at > hiddenUntil || at === 0) result += text.slice(hiddenUntil, at) + hidden;
      hiddenUntil = end;
    }
    return result + text.slice(hiddenUntil);
  };
  return {
    add: (secret) => add(secret, 0),
    addText: (text) => addText(text, 0),
    scrub: (text) => forms.reduce((rest, hide) => hide(rest), hideKnown(text)),
  };
}

/** Pieces that cover a text. The last may overlap the one before it, so that none is short. */
function* piecesOf(text: string): Generator<string> {
  for (let at = 0; at + pieceLength < text.length; at += pieceLength) yield text.slice(at, at + pieceLength);
  yield text.slice(-pieceLength);
}

/** How programs may write a secret. `encoded` limits the length of base64 and hex, for a reader that hides a word to its end. */
export function spellingsOf(secret: string, encoded = Number.POSITIVE_INFINITY): string[] {
  const start = Buffer.from(secret.slice(0, encoded));
  const inWords = [start.toString("base64").replaceAll("=", ""), start.toString("hex")].map((word) => word.slice(0, encoded));
  return [...new Set([secret, JSON.stringify(secret).slice(1, -1), encodeURIComponent(secret.toWellFormed()), ...inWords])];
}

/** What a message may quote by itself: a line of a file, the credentials of a URL, or the value of a setting. */
function partsOf(secret: string): string[] {
  if (secret.includes("\n")) return secret.split("\n").filter((line) => !line.startsWith("---"));
  const url = secret.includes("://") ? URL.parse(secret) : null;
  if (url?.host) return [url.username, url.password, ...url.pathname.split("/"), ...url.searchParams.values()];
  return /^[\w." -]+(?:=|: ) *["']?([^"']+)/.exec(secret)?.slice(1) ?? [];
}

/** Every string in a value, at any depth. */
export function stringsIn(value: unknown): string[] {
  if (typeof value === "string") return [value];
  return typeof value === "object" && value !== null ? Object.values(value).flatMap(stringsIn) : [];
}
