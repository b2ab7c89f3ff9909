import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import type { Role } from "../../operator/port.ts";

/** Who is logged in: `null` for nobody, `undefined` until that is known. */
export const me = signal<{ readonly name: string; readonly role: Role } | null>();

/** A request. Its path is relative, so that the page also works below a path of a proxy. */
export type Call = readonly [method: "GET" | "POST" | "DELETE", path: string, body?: object];

/**
 * Sends a request. Throws an error whose message is for the person.
 *
 * @param id requests with the same id count once
 */
export async function call<Answer>([method, path, body]: Call, id?: string): Promise<Answer> {
  const headers = { "content-type": "application/json", ...(id && { "idempotency-key": id }) };
  const writing = method === "GET" ? {} : { method, headers, body: JSON.stringify(body ?? {}) };
  const response = await fetch(path, { ...writing, signal: AbortSignal.timeout(35_000) }).catch(() => {
    throw new Error(`Lightsout is not responding.${id ? " The request may have arrived. You can safely retry from this dialog." : ""}`);
  });
  if (response.ok) return response.json();
  if (response.status === 401) me.value = null;
  throw new Error(await problemIn(response));
}

/** What a failed response says, with its hint. */
export async function problemIn(response: Response): Promise<string> {
  const { detail = `The server returned ${response.status}`, hint } = await response.json().catch(() => ({}));
  return hint ? `${detail}. ${hint}` : detail;
}

/** Asks who is logged in. Without an answer, that stays as it is. */
export async function findSession(): Promise<void> {
  me.value = await call<typeof me.value>(["GET", "v1/session"]).catch(() => me.value);
}

/** The text of whatever was thrown. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Builds a path, and encodes each value in it. */
export const path = (parts: TemplateStringsArray, ...values: readonly string[]): string =>
  String.raw(parts, ...values.map(encodeURIComponent));

/** Reads an address, and again when `version` changes. One request runs at a time, and the last answer stays meanwhile. */
export function useRead<Answer>(address: string | undefined, version = ""): { readonly data?: Answer; readonly error?: string } {
  const [last, setLast] = useState<{ address?: string; version?: string; data?: Answer; error?: string }>({});
  const isDue = last.address !== address || last.version !== version;
  useEffect(() => {
    if (address === undefined || !isDue) return;
    let wanted = true;
    call<Answer>(["GET", address]).then(
      (data) => wanted && setLast({ address, version, data }),
      (error) => wanted && setLast({ ...(last.address === address && last), address, version, error: messageOf(error) }),
    );
    return () => {
      wanted = false;
    };
  }, [address, isDue, last]);
  return last.address === address ? last : {};
}
