import type { HttpAnswer } from "../http.ts";
import type { Traffic } from "../transcript.ts";
import type { Messages } from "./messages.ts";
import type { Element } from "./xml.ts";

/** An XML element as a transcript has it: its name, and its text or its children. */
export type Tree = readonly [name: string, content: string | readonly Tree[]];

/** @param page replaces the name that AMT has given to a list, which is new each time */
function treeOf({ children, name, text }: Element, page: number | undefined): Tree {
  if (name === "EnumerationContext" && page !== undefined) return [name, String(page)];
  return [name, children.length > 0 ? children.map((child) => treeOf(child, page)) : text];
}

/** The last part of the URI in a header of the envelope. */
const headerOf = (xml: string, name: string): string => new RegExp(`<(?:\\w+:)?${name}[^>]*>[^<]*/(\\w+)<`).exec(xml)?.[1] ?? "";

/** A request as a transcript has it. */
export function requestOf(messages: Messages, xml: string, page?: number): Traffic {
  const body = messages.read(xml);
  return { request: `${headerOf(xml, "ResourceURI")}.${headerOf(xml, "Action")}`, ...(body && { body: treeOf(body, page) }) };
}

/** Returns a function that converts the requests of one AMT in their order, and numbers the pages of each list. */
export function createTranscriber(messages: Messages): (xml: string, answer: HttpAnswer | undefined) => Traffic {
  const pages = new Map<string, number>();
  return (xml, answer) => {
    const list = headerOf(xml, "ResourceURI");
    const action = headerOf(xml, "Action");
    const page = action === "Pull" ? (pages.get(list) ?? 1) : 0;
    const request = requestOf(messages, xml, page);
    if (!answer) return request;
    if (answer.status === 200 && (action === "Pull" || action === "Enumerate")) pages.set(list, page + 1);
    const body = messages.read(answer.text);
    const headers = { server: answer.header("server") ?? "" };
    return { ...request, answer: { status: answer.status, headers, ...(body && { body: treeOf(body, page + 1) }) } };
  };
}
