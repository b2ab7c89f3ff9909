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
/** Messages truncate long values, so their start is searched too. */
const startLength = 32;
const restOfWord = /[\w+/=%-]*/y;
const ordinaryWord = /^(.{0,7}|[a-z/.-]{0,15}|v?[\d.:/]+)$/i;

const forms: readonly (readonly [RegExp, string])[] = [
  [/-{3,5}BEGIN .*?(-{3,5}END [A-Z ]+-+|$)/gs, hidden],
  [/(:\/\/)\S*@/g, `$1${hidden}@`],
  // The path of a webhook or topic is its password.
  [/(:\/\/[^\s/?#"]+[/?#])(?!redfish\/)[^\s"]+/g, `$1${hidden}`],
  [/(\/redfish\/[^\s?"]*(?:\?|Sessions\/))[^\s"]+/g, `$1${hidden}`],
  [/\b(Bearer|Basic) [\w+/=.~-]{8,}/g, `$1 ${hidden}`],
  [/((?:pass(?:word|wd|phrase)?|pwd|secret|token|community|key)=)("[^"]*"|'[^']*'|\S+)/gi, `$1${hidden}`],
  [/(?<!\.)((?:pass(?:word|wd|phrase)|secret|token|api[-_]?key)\\?"?: ?)("[^"]*"|'[^']*'|\S+)/gi, `$1${hidden}`],
  // JSON web tokens and PEM in base64; NATS seeds; bootstrap tokens of Talos and Kubernetes.
  [/\b(eyJ|LS0tLS1)[\w+/=.-]{16,}|\bS[UAO][A-Z2-7]{56}\b|\b[a-z\d]{6}\.[a-z\d]{16}\b/g, hidden],
];

/** Secrets are indexed by their first characters, so that ten thousand passwords cost no more per text than one. */
export function createScrubber(): Scrubber {
  const known = new Set<string>();
  const lengthsByStart = new Map<string, Set<number>>();
  const index = (text: string): void => {
    const start = text.slice(0, minLength);
    known.add(text);
    lengthsByStart.set(start, (lengthsByStart.get(start) ?? new Set<number>()).add(text.length));
  };
  const add = (secret: string): void => {
    if (secret.length < minLength || known.has(secret)) return;
    for (const spelling of spellingsOf(secret)) index(spelling);
    index(secret.slice(0, startLength));
    for (const part of partsOf(secret)) addText(part.trim());
  };
  const addText = (text: string): void => {
    if (!ordinaryWord.test(text)) add(text);
  };
  const endOfSecret = (text: string, at: number): number => {
    const lengths = [...(lengthsByStart.get(text.slice(at, at + minLength)) ?? [])];
    const found = lengths.filter((length) => at + length <= text.length && known.has(text.slice(at, at + length)));
    if (found.length === 0) return 0;
    restOfWord.lastIndex = at + Math.max(...found);
    restOfWord.test(text);
    return restOfWord.lastIndex;
  };
  const hideKnown = (text: string): string => {
    let result = "";
    let hiddenUntil = 0;
    // Every position is tried, because secrets can overlap.
    for (let at = 0; at < text.length; at += 1) {
      const end = endOfSecret(text, at);
      if (end > 0 && at >= hiddenUntil) result += text.slice(hiddenUntil, at) + hidden;
      hiddenUntil = Math.max(hiddenUntil, end);
    }
    return result + text.slice(hiddenUntil);
  };
  return { add, addText, scrub: (text) => forms.reduce((rest, [form, replacement]) => rest.replace(form, replacement), hideKnown(text)) };
}

/** How programs may write a secret. */
export const spellingsOf = (secret: string): string[] => [
  secret,
  JSON.stringify(secret).slice(1, -1),
  encodeURIComponent(secret.toWellFormed()),
  Buffer.from(secret).toString("base64").replaceAll("=", ""),
  Buffer.from(secret).toString("hex"),
];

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
