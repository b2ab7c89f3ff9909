import type { BaselineKind } from "#adapters/operator/port.ts";

/** Something that a machine provides. */
export interface Item {
  readonly kind: BaselineKind;
  /** Stays the same across boots. Unique within its kind. */
  readonly id: string;
  readonly name: string;
  /** A count, bytes or Mbit/s. 0 if the item is there and does not work; absent if it works and has no known amount. */
  readonly amount?: number;
}

export interface Loss {
  /** The amount that is left; `null` if the item is gone. */
  readonly left: number | null;
  readonly since: number;
  /** The boot in which the loss was first seen. */
  readonly boot: string;
  /** Set when the loss has lasted too long to be explained by a slow start. */
  readonly isConfirmed?: true;
  /** The amount that was left before the latest upgrade or configuration change. That change is blamed only for a further loss. */
  readonly leftBeforeChange?: number;
}

/** An item of a baseline. */
export interface Expected extends Item {
  readonly loss?: Loss;
}

/** A kind whose reading has failed. */
export interface Unread {
  readonly kind: BaselineKind;
  readonly why: string;
}

/** The physical GPUs of a machine. */
export interface CardReading {
  readonly present: number;
  readonly declared: number;
  /** The Node's whole capacity is allocatable, and divides evenly among the cards. */
  readonly areAllOffered: boolean;
}

/** What a Ready machine provides now. A kind that is neither `read` nor `unread` cannot be judged in the Node's present state. */
export interface Reading {
  readonly boot: string;
  readonly items: readonly Item[];
  readonly read: readonly BaselineKind[];
  readonly unread: readonly Unread[];
  readonly gpuSetup: string;
  /** A DRA driver offers the GPUs that a device plugin offered before. */
  readonly hasMovedToDra: boolean;
  /** Only read while the count of GPUs or of cards is in doubt. */
  readonly cards?: CardReading | undefined;
}

/** The most that a machine has provided. The record changes only when the machine does, so a steady fleet costs no writes. */
export interface Baseline {
  readonly machine: string;
  readonly items: readonly Expected[];
  /** The kinds that could not be read. Lists only kinds that have items in this baseline. */
  readonly unread?: readonly (Unread & Pick<Loss, "since" | "boot">)[];
  /** Kinds and names of items that are not compared. */
  readonly ignored?: readonly string[];
  readonly acceptedAt?: number;
  readonly gpuSetup?: { readonly is: string; readonly changedAt?: number };
  /** The highest number of physical GPUs that the machine has had, and how many of them are missing now. */
  readonly cards?: { readonly most: number; readonly missing: number } | undefined;
}

export const isIgnored = ({ ignored = [] }: Baseline, { kind, name }: Item): boolean => ignored.includes(kind) || ignored.includes(name);
