import { jsonOf } from "#events";

/**
 * The data of a structured CloudEvent, or why it cannot be used. SDKs send JSON as `data_base64` if they were given bytes. `null` means
 * unset. Source: CloudEvents 1.0.2, JSON event format, §2.2 and §3.1.
 */
export function structuredData(event: Readonly<Record<string, unknown>>): { readonly data: unknown } | { readonly why: string } {
  const encoded = event.data_base64 ?? undefined;
  if (encoded === undefined || (event.data ?? undefined) !== undefined) return { data: event.data ?? {} };
  const data = typeof encoded === "string" ? decodeJson(encoded) : undefined;
  return data === undefined ? { why: "the CloudEvent's data_base64 is not base64-encoded JSON" } : { data: data ?? {} };
}

function decodeJson(base64: string): unknown {
  try {
    // Unlike `Buffer.from`, `atob` rejects invalid characters.
    const text = new TextDecoder("utf-8", { fatal: true }).decode(Buffer.from(atob(base64), "latin1"));
    return text === "" ? {} : jsonOf(text);
  } catch {
    return undefined;
  }
}
