// A server's error often repeats only a part of a secret: the path of a webhook's URL, or one field of a JSON document.
import { jsonOf } from "../util/json.ts";

export type SecretPart = readonly [label: string, text: string];

const secretKey = /pass|secret|token|key|auth|sig|credential/i;

/** Words such as "notifications" are left out, because they also occur in ordinary text. */
const looksLikeToken = (text: string): boolean => text.length >= 16 || (text.length >= 8 && /\d/.test(text) && /[a-z]/i.test(text));

const isSecret = (key: string, text: string): boolean => secretKey.test(key) || looksLikeToken(text);

/** The parts of a secret that may be secret by themselves. Labels name positions, because a key may be secret too. */
export function partsOf(value: string): SecretPart[] {
  const document = /^\s*[[{]/.test(value) ? jsonOf(value) : undefined;
  if (document === undefined) return partsOfUrl(value.trim());
  return fieldsOf(document).flatMap(([key, text], index): SecretPart[] => {
    const label = `field-${index + 1}`;
    const inner = partsOfUrl(text).map(([part, partText]): SecretPart => [`${label}-${part}`, partText]);
    return isSecret(key, text) ? [[label, text], ...inner] : inner;
  });
}

function partsOfUrl(text: string): SecretPart[] {
  const url = URL.parse(text);
  if (!url?.host) return [];
  const segments = url.pathname.split("/").map((segment, index): SecretPart => [`path-${index}`, segment]);
  const parameters = [...url.searchParams].flatMap(([key, parameter], index): SecretPart[] =>
    isSecret(key, parameter) ? [[`query-${index + 1}`, parameter]] : [],
  );
  const tokens: SecretPart[] = [...segments, ["user", url.username], ["fragment", url.hash.slice(1)]];
  return [
    ["path", url.pathname.length >= 8 ? url.pathname : ""],
    ["query", parameters.length > 0 ? url.search.slice(1) : ""],
    ["password", decoded(url.password)],
    ...parameters,
    ...tokens.filter(([, token]) => looksLikeToken(token)),
  ];
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Every text in a JSON document, with the nearest key above it. */
function fieldsOf(document: unknown): (readonly [key: string, text: string])[] {
  const fields: (readonly [string, string])[] = [];
  const pending: (readonly [string, unknown])[] = [["", document]];
  for (const [key, value] of pending) {
    if (typeof value === "string") fields.push([key, value]);
    else if (typeof value === "object" && value !== null)
      for (const [innerKey, item] of Object.entries(value)) pending.push([Array.isArray(value) ? key : innerKey, item]);
  }
  return fields;
}
