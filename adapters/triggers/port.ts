import type { NodeView } from "../cluster/port.ts";

/** The labels of an alert. */
export type Labels = Readonly<Record<string, string>>;

/** The values that each label may have. */
export type Match = Readonly<Record<string, readonly string[]>>;

/** An alert as Alertmanager and Grafana send it. */
export interface Alert {
  readonly status: "firing" | "resolved";
  readonly labels: Labels;
  /** ISO 8601. It stays the same until the alert is resolved. */
  readonly startsAt: string;
}

/** One notification of Alertmanager or Grafana. */
export interface AlertGroup {
  readonly alerts: readonly Alert[];
  /** How many alerts the sender has left out. */
  readonly truncatedAlerts?: number | undefined;
}

/** What became of an alert or a webhook. */
export interface Handled {
  /** `joined`: it is about a loss that Lightsout knows. `unusable`: a rule matches but makes no valid event, and a person is told. */
  readonly result: "accepted" | "repeated" | "joined" | "ignored" | "unusable";
  readonly why?: string;
  readonly runs?: readonly string[];
}

/** Turns what other programs report into events. These are hints: no such event counts as a person's order. */
export interface Triggers {
  /** Returns one result for each alert, in order. If it rejects, the whole group may be sent again. */
  alerts?(group: AlertGroup): Promise<readonly Handled[]>;
  /** Throws `LO_WEBHOOK_FORBIDDEN` unless the sender has signed the request and may send its event. */
  webhook?(sender: string, request: { readonly headers: Headers; readonly body: string }): Promise<Handled>;
}

/** One condition of a silence, as Alertmanager writes it. */
export interface Matcher {
  readonly name: string;
  readonly value: string;
  readonly isRegex: boolean;
  readonly isEqual: boolean;
}

/** A silence that this site has created. */
export interface Silence {
  readonly id: string;
  readonly startsAt: string;
  readonly matchers: readonly Matcher[];
}

/** A silence ends this long after it was created or renewed. */
export const silenceMs = 10 * 60_000;

/** This site's silences in Alertmanager. Every failure is `LO_ALERTMANAGER`. */
export interface Silences {
  /** Those in force. One that a person has prolonged is theirs, and is not listed. */
  list(signal: AbortSignal): Promise<readonly Silence[]>;
  /** Creates a silence, or renews one that was listed. */
  put(silence: Silence | Pick<Silence, "matchers">, comment: string, signal: AbortSignal): Promise<void>;
  expire(id: string, signal: AbortSignal): Promise<void>;
}

/** The Ready condition of a machine's Node, from memory: `missing` also without a Node, `undefined` while Lightsout does not see the cluster. */
export type ReadinessOf = (machine: string) => NodeView["ready"] | undefined;
