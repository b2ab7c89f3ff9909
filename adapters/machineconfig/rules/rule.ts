import { type Document, isMap } from "../documents.ts";
import type { Release } from "../release.ts";

/** One problem of a machine configuration. Never contains the value of a secret. */
export interface ConfigProblem {
  /** Stable identifier, such as `secret-missing` or `vip-on-eth`. */
  readonly code: string;
  /** A machine with an `error` is not armed. A `warning` is only shown. */
  readonly level: "error" | "warning";
  /** The document and the keys of the value: `machine.install.image`, `HostnameConfig.auto`. */
  readonly path: string;
  readonly message: string;
  readonly fix: string;
}

/** What is known about the machine apart from its configuration. Absent fields are not compared. */
export interface Expected {
  readonly role?: "worker" | "control-plane";
  readonly hostname?: string;
  /** With `v`: `v1.13.9`. */
  readonly version?: string;
  readonly schematic?: string;
  /** A site's own installer. */
  readonly installer?: string;
  /** Official extensions of the schematic: `siderolabs/nvidia-container-toolkit-lts`. */
  readonly extensions?: readonly string[];
  readonly kernelArgs?: readonly string[];
  /** The DHCP server sends host names. */
  readonly dhcpHostname?: boolean;
  /** Paths that Lightsout does not check, and leaves to Talos. */
  readonly unchecked?: readonly string[];
}

/** The input of a rule. */
export interface Subject {
  readonly documents: readonly Document[];
  /** The v1alpha1 document. */
  readonly main: Document;
  readonly worker: boolean;
  readonly release: Release;
  readonly expected: Expected;
}

export type Rule = (subject: Subject) => readonly ConfigProblem[];

export const error = (code: string, path: string, message: string, fix: string): ConfigProblem => ({
  code,
  level: "error",
  path,
  message,
  fix,
});
export const warning = (code: string, path: string, message: string, fix: string): ConfigProblem => ({
  ...error(code, path, message, fix),
  level: "warning",
});

/** Turns errors into warnings where Talos may take more than the tables say: in a newer release, and at the places that the user names. */
export const softened = (problems: readonly ConfigProblem[], { newer, unchecked }: Release): ConfigProblem[] =>
  problems.map((problem) => (newer || unchecked?.includes(problem.path) ? { ...problem, level: "warning" } : problem));

/** Whether a value is set: it is not absent, empty, false or 0, nor a map of only such values. */
export const isSet = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 : isMap(value) ? Object.values(value).some(isSet) : Boolean(value);
