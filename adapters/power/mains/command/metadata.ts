import type { XmlElement } from "@rgrove/parse-xml";
import { nearest } from "#events";
import type { Misfit } from "../../driver.ts";
import { normalName, type Parameter } from "./keys.ts";

/** Compares the settings with an agent's answer to `metadata`. Finds nothing in any other text, because a script needs no metadata. */
export async function compareWithMetadata(xml: string, given: readonly Parameter[]): Promise<Misfit[]> {
  const agent = await readAgent(xml);
  if (!agent) return [];
  const [parameters, actions] = [listOf(agent, "parameters"), listOf(agent, "actions")];
  const known = new Set(parameters.map(({ name = "" }) => normalName(name)));
  // Such an agent has only one outlet, and lists `plug` as another name for its address.
  if (known.has("port_as_ip")) known.delete("plug");
  const found = given.flatMap(({ key, name }): Misfit[] => {
    if (known.size === 0 || known.has(normalName(name))) return [];
    const [near] = key.startsWith("options.") ? nearest(name, known, 1) : [];
    return [{ key, message: `the agent ignores ${key}`, fix: near === undefined ? `Remove mains.${key}` : `Did you mean ${near}?` }];
  });
  const refuse = (message: string): void =>
    void found.push({ key: "program", message, fix: "Use an agent for a PDU, a BMC or a hypervisor" });
  const missing = ["status", "on", "off"].filter((action) => !actions.some(({ name }) => name === action));
  if (actions.length > 0 && missing.length > 0) refuse(`the agent has no action ${missing.join(" or ")}`);
  // Only fabric agents ask a cluster to turn them on automatically.
  if (actions.some(({ automatic, name }) => name === "on" && automatic === "1")) refuse("the agent cuts storage or network, not power");
  return found;
}

/** The flags that an agent's answer to `metadata` lists as off by default. Empty for any other text. */
export async function flagsOffByDefault(xml: string): Promise<string[]> {
  const agent = await readAgent(xml);
  const isOff = ({ attributes }: XmlElement) => attributes.type === "boolean" && !/^(1|yes|on|true)$/i.test(attributes.default ?? "");
  const flags = (agent ? itemsOf(agent, "parameters") : []).filter((parameter) => elementsOf(parameter).some(isOff));
  return flags.map(({ attributes }) => normalName(attributes.name ?? ""));
}

async function readAgent(xml: string): Promise<XmlElement | undefined> {
  const { parseXml } = await import("@rgrove/parse-xml");
  try {
    const { root } = parseXml(xml.trim(), { ignoreUndefinedEntities: true });
    return root?.name === "resource-agent" ? root : undefined;
  } catch {
    return undefined;
  }
}

const elementsOf = ({ children }: XmlElement): XmlElement[] => children.filter((node): node is XmlElement => node.type === "element");

const itemsOf = (agent: XmlElement, list: string): XmlElement[] =>
  elementsOf(agent)
    .filter(({ name }) => name === list)
    .flatMap(elementsOf);

/** The attributes of each item of a list. */
const listOf = (agent: XmlElement, list: string): Readonly<Record<string, string | undefined>>[] =>
  itemsOf(agent, list).map(({ attributes }) => attributes);
