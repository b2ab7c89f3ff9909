import type { parseXml, XmlElement } from "@rgrove/parse-xml";
import { cut } from "#events";

/** An XML element. Names have no prefix, because AMT's prefixes differ from one response to the next. */
export interface Element {
  readonly name: string;
  /** Its own text, trimmed. */
  readonly text: string;
  readonly children: readonly Element[];
}

/** The deepest value that AMT sends is at level 9. */
const deepest = 16;
const longestText = 300;

/** The first element in the body of a SOAP envelope. `undefined` if the text is not an envelope, or its body is empty. Never throws. */
export function readEnvelope(xml: string, parse: typeof parseXml): Element | undefined {
  try {
    const { root } = parse(xml);
    const envelope = root && simplify(root, 1);
    return envelope?.name === "Envelope" ? child(envelope, "Body")?.children[0] : undefined;
  } catch {
    return undefined;
  }
}

function simplify({ children, name }: XmlElement, depth: number): Element {
  const own = children.map((node) => (node.type === "text" && "text" in node ? node.text : "")).join("");
  const elements = depth < deepest ? children.filter((node): node is XmlElement => node.type === "element") : [];
  return {
    name: name.slice(name.indexOf(":") + 1),
    text: cut(own.trim(), longestText),
    children: elements.map((element) => simplify(element, depth + 1)),
  };
}

/** The element at the end of a path of names. */
export const child = (parent: Element | undefined, ...path: readonly string[]): Element | undefined =>
  path.reduce((at, name) => at?.children.find((one) => one.name === name), parent);

/** The text at the end of a path of names; `undefined` if it is missing or empty. */
export const text = (parent: Element | undefined, ...path: readonly string[]): string | undefined =>
  child(parent, ...path)?.text || undefined;

/** The values of a property that is a list. */
export const texts = (parent: Element | undefined, name: string): string[] =>
  (parent?.children ?? []).filter((one) => one.name === name).map((one) => one.text);

/** The class and the keys of the instance that a property refers to. */
export function reference(parent: Element, name: string): { readonly className: string | undefined; readonly keys: readonly string[] } {
  const parameters = child(parent, name, "ReferenceParameters");
  return { className: text(parameters, "ResourceURI")?.split("/").at(-1), keys: texts(child(parameters, "SelectorSet"), "Selector") };
}

/** Makes a text safe inside a message, because Intel's library does not. */
export const escaped = (value: string): string => value.replace(/[<>&]/g, (character) => `&#${character.charCodeAt(0)};`);
