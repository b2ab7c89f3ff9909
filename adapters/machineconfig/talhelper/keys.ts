import { at, isMap } from "../documents.ts";
import { flagOf, textOf } from "../scalars.ts";
import { isKnown, shown } from "./variables.ts";

/** A part of a file that remembers which of its keys were taken, so that all others can be named. */
export class Keys {
  readonly value: unknown;
  readonly #inner = new Map<string, Keys>();
  #taken = false;

  constructor(value: unknown) {
    this.value = value ?? undefined;
  }

  /** Within a value that is unknown, everything is. */
  in(key: string): Keys {
    const inner = this.#inner.get(key) ?? new Keys(this.isUnknown ? this.value : at(this.value, key));
    this.#inner.set(key, inner);
    return inner;
  }

  get isUnknown(): boolean {
    return typeof this.value === "string" && !isKnown(this.value);
  }

  /** Its text, also if parts of it are unknown. */
  get written(): string | undefined {
    return textOf(this.value)?.trim() || undefined;
  }

  take(): void {
    this.#taken = true;
  }

  /** Takes it if it is a known text. */
  takeText(): string | undefined {
    if (this.isUnknown || this.written === undefined) return undefined;
    this.take();
    return this.written;
  }

  /** Takes it if it is a boolean. */
  takeFlag(): boolean | undefined {
    const flag = flagOf(this.value);
    if (flag !== undefined) this.take();
    return flag;
  }

  /** The paths of the keys that have a value and were not taken. A map of which nothing was taken is named as a whole. */
  left(): string[] {
    if (this.#taken || !isMap(this.value)) return [];
    return Object.keys(this.value).flatMap((key) => {
      const inner = this.in(key);
      if (inner.value === undefined) return [];
      return inner.#isTouched() ? inner.left().map((path) => `${shown(key)}.${path}`) : [shown(key)];
    });
  }

  #isTouched(): boolean {
    return this.#taken || [...this.#inner.values()].some((inner) => inner.#isTouched());
  }
}
