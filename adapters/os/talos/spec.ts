import { parse } from "yaml";
import { isObject } from "#events";

/** Functions that read what a machine sent. Each of them accepts any value, and none of them throws. */

export type Spec = Readonly<Record<string, unknown>>;

/** Longest spec that is read, in characters. Specs of disks, devices and members have hundreds. */
const longest = 16_384;

/** Parses the YAML of a resource's spec. Returns `undefined` if it is not an object or is longer than 16 KiB. */
export function parseSpec(yaml: string): Spec | undefined {
  if (yaml.length > longest) return undefined;
  try {
    return record(
      parse(yaml, {
        // Keep every scalar as text: a serial may look like a number.
        schema: "failsafe",
        // A few lines of aliases can expand to gigabytes, and 500 characters of nested maps as keys take seconds to convert.
        maxAliasCount: 0,
        stringKeys: true,
        // Pretty errors repeat the whole line for each error in it.
        prettyErrors: false,
        logLevel: "error",
      }),
    );
  } catch {
    return undefined;
  }
}

export function record(value: unknown): Spec | undefined {
  return isObject(value) ? value : undefined;
}

/** A string that is not blank, trimmed. */
export function text(value: unknown): string | undefined {
  return typeof value === "string" && value.trim() !== "" ? value.trim() : undefined;
}

export function strings(value: unknown): readonly string[] {
  return items(value).flatMap((one) => text(one) ?? []);
}

export function items(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

export const flag = (value: unknown): boolean => text(value) === "true";

/** A count or a size: a finite number of at least 0; otherwise 0. */
export function amount(value: unknown): number {
  const number = Number(text(value) ?? 0);
  return Number.isFinite(number) && number > 0 ? number : 0;
}
