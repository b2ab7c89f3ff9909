import { hidden, withoutArguments } from "./arguments.ts";
import { type Document, isMap } from "./documents.ts";

/** Keys whose values are secrets, or texts written by the user that may contain secrets. */
const keys =
  /^(key|crt|token|secret|id|auth|password|passphrase|content|contents|manifest|variables|environment|env|data|value|static|wireguard|identityToken|apiUrl|uniqueToken|authorization|.*Headers|.*(Secret|Token|Key|Password|Certificates?))$/i;
/** Kinds of documents in which everything but the name is secret. */
const kinds = /^(Kube(APIServerCA|AggregatorCA|ServiceAccount|EtcdEncryption)|DiscoveryIdentity|RegistryAuth|SideroLink)Config$/;
/** A PEM block, as plain text or base64. It is hidden under every key. */
const pem = /-----BEGIN |LS0tLS1CRUdJTi/;

/** Whether values of this key are hidden. */
export const isHiddenKey = (key: string): boolean => keys.test(key);
/** Whether the whole content of documents of this kind is hidden. */
export const isHiddenKind = (kind: string): boolean => kinds.test(kind);

/**
 * The value with everything hidden that is or may contain a secret: values by their key, the values of free-form arguments, all PEM blocks,
 * and the user and query of URLs.
 *
 * @param path the keys that lead to `value`, joined by dots
 */
export const withoutSecrets = (value: unknown, path = ""): unknown => withoutArguments(withoutKnownSecrets(value), path);

function withoutKnownSecrets(value: unknown, key = ""): unknown {
  if (key !== "" && isHiddenKey(key)) return hidden;
  if (Array.isArray(value)) return value.map((item) => withoutKnownSecrets(item));
  if (isMap(value)) return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, withoutKnownSecrets(item, name)]));
  if (typeof value !== "string") return value;
  if (pem.test(value)) return hidden;
  return value.replace(/\/\/[^/\s@]*@/g, `//${hidden}@`).replace(/(\w:\/\/[^\s?]*\?)\S+/g, `$1${hidden}`);
}

/** The documents with their secrets hidden, so that they may be shown. */
export const shownDocuments = (documents: readonly Document[]): Document[] =>
  documents.map((document) => {
    if (typeof document.kind !== "string" || !isHiddenKind(document.kind)) return withoutSecrets(document) as Document;
    return Object.fromEntries(Object.entries(document).map(([key, item]) => [key, /^(apiVersion|kind|name)$/.test(key) ? item : hidden]));
  });
