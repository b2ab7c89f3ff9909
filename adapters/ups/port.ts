/** An uninterruptible power supply. Lightsout only reads it. */
export interface Ups {
  /** Throws `LO_UPS` if there is no current reading: the server does not answer, or its data is stale. */
  read(signal?: AbortSignal): Promise<UpsReading>;
}

/** What a UPS reports. A value that it does not report is absent. */
export interface UpsReading {
  /** The status words of NUT, such as `OL` (mains), `OB` (battery), `LB` (low battery), `FSD` (forced shutdown) and `CAL` (self-test). */
  readonly status: readonly string[];
  /** The text of its alarms, with the status `ALARM`. */
  readonly alarm?: string;
  /** Percent. */
  readonly charge?: number;
  /** How long the battery lasts at the present load. */
  readonly runtimeMs?: number;
  /** What everything on the UPS draws. */
  readonly watts?: number;
  /** Set if this model is known to report `OL DISCHRG` in a power failure, and its driver was not told so. */
  readonly hidesOutages?: true;
}
