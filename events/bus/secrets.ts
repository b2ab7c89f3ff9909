// The values under `secrets:` in lightsout.yaml. Whatever a site's function stores or shows has a placeholder in their place.

import type { CloudEvent } from "../catalogue/define-event.ts";
import { jsonText } from "../util/deep-json.ts";
import { TerminalError } from "../util/errors.ts";
import { nearest } from "../util/text/nearest.ts";
import { createReplacer } from "../util/text/replacer.ts";
import { partsOf } from "./secret-parts.ts";

/** The values under `secrets:` in `lightsout.yaml`. */
export interface Secrets {
  /** Returns a secret by its name. Throws if there is no such secret. */
  get(name: string): string;
}

/** Hides a site's secrets. Each method returns the value that it was given if it has nothing to change. */
export interface SiteSecrets extends Masker {
  readonly port: Secrets;
  /** Hides only whole secrets. Use it for texts that select a machine or an action, because a part of a secret may be a machine's name. */
  readonly whole: Masker;
}

interface Masker {
  /** Replaces each secret in a text, or in the texts of JSON data, with `‹secret:name›`. Shorten a text only afterwards. */
  mask<Value>(value: Value): Value;
  /** Like `mask`, for data that a function reads again. Record whether the data has changed, and `unseal` it only then. */
  seal<Value>(value: Value): Value;
  /** Puts the present secrets back into sealed data. Throws if one was removed. */
  unseal<Value>(value: Value): Value;
}

/** A shorter value occurs in ordinary text, where a placeholder would reveal it. */
export const minSecretLength = 6;

const opening = "‹secret:";
/** Stands for `opening` in sealed data. Otherwise a sender could write a placeholder, and have it replaced by the secret. */
const escaped = `${opening}:`;
const placeholders = /‹secret:(?::|([^:›]+)[^›]*›)/g;
const jsonStrings = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

export const hasPlaceholder = (text: string): boolean => text.includes(opening);

/** @param values the secrets by name */
export function createSecrets(values: Readonly<Record<string, string>> = {}): SiteSecrets {
  const names = Object.keys(values);
  const wholes = Object.entries(values).flatMap(([name, value]) => spellingsOf(name, value));
  const parts = Object.entries(values).flatMap(([name, value]) =>
    partsOf(value).flatMap(([label, part]) => spellingsOf(`${name}:${label}`, part)),
  );
  return {
    ...createMasker(new Map([...wholes, ...parts])),
    whole: createMasker(new Map(wholes)),
    port: { get: (name) => (Object.hasOwn(values, name) ? values[name] : undefined) ?? refuseUnknown(name, names) },
  };
}

/** @param spellings the texts to hide, by their placeholders */
function createMasker(spellings: ReadonlyMap<string, string>): Masker {
  // Where two spellings are equal, the first one names the placeholder.
  const placeholderOf = new Map([...spellings].reverse().map(([placeholder, spelling]) => [spelling, placeholder]));
  const searched = [...placeholderOf.keys()].filter(({ length }) => length >= minSecretLength);
  const replaceAll = createReplacer([...searched, opening], minSecretLength);
  const replace = (text: string, forOpening: string): string => replaceAll(text, (found) => placeholderOf.get(found) ?? forOpening);

  const restore = (placeholder: string, name: string | undefined): string => {
    const spelling = name === undefined ? opening : spellings.get(placeholder);
    if (spelling !== undefined) return spelling;
    throw new TerminalError(`Stored data contains the secret "${name}", which has since been removed or changed its form`, {
      hint: "Restore it under secrets in lightsout.yaml, and send the event again",
    });
  };
  return {
    mask: (value) => (searched.length === 0 ? value : mapTexts(value, (text) => replace(text, opening))),
    seal: (value) => (searched.length === 0 ? value : mapTexts(value, (text) => replace(text, escaped))),
    unseal: (value) => mapTexts(value, (text) => text.replace(placeholders, restore)),
  };
}

/** A copy of an event as its function gets it. */
export const unsealedEvent = <Data>(secrets: SiteSecrets, { lsmasked, ...event }: CloudEvent<Data>): CloudEvent<Data> =>
  lsmasked ? { ...event, data: secrets.unseal(event.data) } : event;

/** The forms in which requests and their errors quote a secret, each after its placeholder. */
function spellingsOf(name: string, value: string): [placeholder: string, spelling: string][] {
  if (value.length < minSecretLength) return [];
  const bytes = Buffer.from(value);
  /** The characters of a longer base64 text, such as Basic authentication, that depend only on the secret. */
  const within = (offset: number): string =>
    Buffer.concat([Buffer.alloc(offset), bytes])
      .toString("base64")
      .slice(Math.ceil((offset * 4) / 3), Math.floor(((offset + bytes.length) * 4) / 3));
  const lines = value.split(/\r?\n/).map((line, index) => [`:line-${index + 1}`, line.trim()] as const);
  const forms: Readonly<Record<string, string>> = {
    "": value,
    ":json": JSON.stringify(value).slice(1, -1),
    ":url": encodeURIComponent(value.toWellFormed()),
    ":uri": encodeURI(value.toWellFormed()),
    ":form": new URLSearchParams({ "": value }).toString().slice(1),
    ":hex": bytes.toString("hex"),
    ":base64": bytes.toString("base64"),
    ":base64url": bytes.toString("base64url"),
    ...Object.fromEntries([0, 1, 2].map((offset) => [`:base64-${offset}`, within(offset)])),
    // A key is often logged line by line.
    ...Object.fromEntries(lines.filter(([, line]) => line.length >= 16)),
  };
  return Object.entries(forms).map(([form, spelling]) => [`${opening}${name}${form}›`, spelling]);
}

/** Changes every text and key of a value, as it would be stored. */
function mapTexts<Value>(value: Value, change: (text: string) => string): Value {
  if (typeof value === "string") return change(value) as Value;
  if (typeof value !== "object" || value === null) return value;
  const json = jsonText(value);
  const changed = json.replace(jsonStrings, (literal) => JSON.stringify(change(JSON.parse(literal))));
  return changed === json ? value : JSON.parse(changed);
}

function refuseUnknown(name: string, names: readonly string[]): never {
  const [similar] = nearest(String(name), names);
  const add = "Add it under secrets in lightsout.yaml, or to the secrets option of your test";
  throw new TerminalError(`There is no secret ${JSON.stringify(name)}`, { hint: similar ? `Did you mean ${similar}?` : add });
}
