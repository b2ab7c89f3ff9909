import type { AnyBmc } from "#adapters/power/drivers.ts";
import type { Power, PowerStatus } from "#adapters/power/port.ts";
import type { CheckName, Traffic, TrafficListener, TranscribedKind, Transcript, TranscriptStep } from "#adapters/power/transcript.ts";
import { type Clock, present } from "#events";
import { type HardwareFinding, readChecks, runCheck, type Subject } from "./checks.ts";

/** A BMC whose driver can write a transcript. */
export type TestedBmc = Extract<AnyBmc, { readonly kind: TranscribedKind }> & { readonly port: number };

/** What was recorded, with all private values. It never leaves the process. */
export interface Recorded extends Pick<Transcript, "steps" | "power" | "traffic"> {
  readonly secrets: readonly string[];
}

/**
 * Records the traffic of one BMC. Requests are kept while a check reads or an act runs. Of all other requests, only the latest response to
 * a known one is kept, when the power state changes. So hours of polling add nothing.
 */
export interface Recorder extends TrafficListener {
  /** The same device, whose acts and power states are recorded. */
  watch<Device extends Omit<Power, "openConsole">>(power: Device): Device;
  /** Runs a check as a step. */
  check(check: CheckName, subject: Subject): Promise<HardwareFinding>;
  /** Starts a step. The returned function sets its result, and may correct it later. */
  begin(check: CheckName): (finding: HardwareFinding) => void;
  recorded(): Recorded;
}

/** A BMC that flaps for a day must not fill the server's memory. */
const maxRequests = 5000;

type Timed = Transcript["traffic"][number];

export function createRecorder(clock: Clock): Recorder {
  const startedAt = clock.mono();
  const steps: TranscriptStep[] = [];
  const states: Transcript["power"][number][] = [];
  const traffic: Timed[] = [];
  const secrets = new Set<string>();
  const known = new Set<string>();
  const latest = new Map<string, Timed>();
  let lastAt = -1;
  let keepers = 0;
  let lastRaw: string | undefined;

  const now = (): number => {
    lastAt = Math.max(lastAt + 1, Math.round(clock.mono() - startedAt));
    return lastAt;
  };
  const keep = (one: Timed): void => {
    if (traffic.length < maxRequests) traffic.push(one);
  };
  const keeping = async <Result>(work: () => Promise<Result>): Promise<Result> => {
    keepers += 1;
    try {
      return await work();
    } finally {
      keepers -= 1;
      lastRaw = undefined;
    }
  };
  const saw = (at: number, { raw, state }: Pick<PowerStatus, "raw" | "state">): void => {
    if (raw === lastRaw || traffic.length === maxRequests) return;
    lastRaw = raw;
    if (states.at(-1)?.state !== state) states.push({ at, state });
    for (const one of latest.values()) keep(one);
    latest.clear();
  };
  const begin: Recorder["begin"] = (check) => {
    const at = now();
    const index = steps.push({ check, at, tookMs: 0, result: "not-tried" }) - 1;
    return ({ error, expected, result }) => {
      steps[index] = { check, at, tookMs: now() - at, result, ...present({ error, expected }) };
    };
  };

  return {
    secret: (secret) => void secrets.add(secret),
    traffic(one: Traffic) {
      const key = JSON.stringify([one.request, one.body]);
      if (keepers > 0) {
        if (!one.isWrite) known.add(key);
        keep({ at: now(), ...one });
      } else if (known.has(key)) latest.set(key, { at: now(), ...one });
    },
    watch: (power) => ({
      ...power,
      on: (...given: Parameters<Power["on"]>) => keeping(() => power.on(...given)),
      off: (...given: Parameters<Power["off"]>) => keeping(() => power.off(...given)),
      bootOnce: (...given: Parameters<Power["bootOnce"]>) => keeping(() => power.bootOnce(...given)),
      async state(signal?: AbortSignal) {
        const at = now();
        const status = await power.state(signal).catch((error: unknown) => {
          saw(at, { state: "unknown", raw: "" });
          throw error;
        });
        saw(at, status);
        return status;
      },
    }),
    async check(check, subject) {
      const end = begin(check);
      const run = () => runCheck(check, subject);
      const finding = await (readChecks.includes(check) || check === "repeat-off" ? keeping(run) : run());
      // A check that was cancelled says nothing about the BMC.
      if (!subject.signal?.aborted) end(finding);
      return finding;
    },
    begin,
    recorded: () => ({ steps, power: states, traffic: traffic.toSorted((one, other) => one.at - other.at), secrets: [...secrets] }),
  };
}
