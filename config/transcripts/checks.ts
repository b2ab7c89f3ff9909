import type { BmcIdentity, BootOverride, Power, Receipt, SelfDescribing } from "#adapters/power/port.ts";
import type { CheckName, CheckResult } from "#adapters/power/transcript.ts";
import {
  type ActVerb,
  type Clock,
  explain,
  hasUnknownEffect,
  humanDuration,
  isPlaceholderUuid,
  LightsoutError,
  type Permit,
  pauseAfterRefusal,
  perRequest,
  present,
  serialsIn,
  UnsupportedError,
} from "#events";
import { mintPermit } from "#events/runs/permit.ts";

/** The BMC under test. */
export interface Subject {
  readonly power: Power & SelfDescribing;
  readonly clock: Clock;
  /** Ends a check that only reads. A request that changes the machine is always followed to its end. */
  readonly signal?: AbortSignal | undefined;
  /** Replaces the time that a machine may take to reach a power state. */
  readonly withinMs?: number | undefined;
}

export interface HardwareFinding {
  readonly result: CheckResult;
  /** For the person at the terminal. It is never part of a transcript. */
  readonly seen: string;
  readonly error?: string | undefined;
  readonly expected?: unknown;
  /** The machine was in the requested state already, so nothing was sent. */
  readonly wasAlready?: true;
  /** The BMC may still carry out the request. */
  readonly isPending?: true;
}

const pollMs = 2000;
const switchMs = 60_000;
export const shutdownMs = 180_000;
const actMs = 120_000;

const passed = (seen: string, expected?: unknown): HardwareFinding => ({ result: "passed", seen, expected });
export const notTried = (seen: string): HardwareFinding => ({ result: "not-tried", seen });

/** A capability that the BMC does not offer has not failed. */
export function findingOf(error: unknown): HardwareFinding {
  const code = error instanceof LightsoutError ? error.code : undefined;
  return { result: error instanceof UnsupportedError ? "not-tried" : "failed", seen: explain(error), error: code };
}

/** There is no store and no guard: the person at the terminal has agreed. */
const permitFor = ({ machine }: Power, verb: ActVerb): Permit =>
  mintPermit({ run: "test-bmc", step: verb, attempt: 1, machine, verb, gate: async () => undefined, signal: AbortSignal.timeout(actMs) });

/** Sends one request that changes the machine. As in a run, it is repeated only while the BMC refuses it for the moment. */
export async function send({ clock, power }: Subject, verb: ActVerb, request: (permit: Permit) => Promise<Receipt>): Promise<Receipt> {
  const until = clock.mono() + switchMs;
  for (;;) {
    try {
      return await request(permitFor(power, verb));
    } catch (error) {
      const pauseMs = pauseAfterRefusal(error);
      if (pauseMs === undefined || clock.mono() + pauseMs > until) throw error;
      await clock.sleep(Math.max(pauseMs, 5000));
    }
  }
}

async function switchPower(subject: Subject, verb: ActVerb, request: (permit: Permit) => Promise<Receipt>): Promise<HardwareFinding> {
  const { clock, power, withinMs = verb === "power-off" ? shutdownMs : switchMs } = subject;
  const wanted = verb === "power-on" ? "on" : "off";
  const { answer, did } = await send(subject, verb, request).catch((error: unknown): Receipt => {
    if (hasUnknownEffect(error)) return { did: "sent", answer: explain(error) };
    throw error;
  });
  if (did === "already") return { ...notTried(`the machine was ${wanted} already`), wasAlready: true };
  const sentAt = clock.mono();
  for (;;) {
    const { raw, state } = await power.state().catch((error: unknown) => ({ state: "unknown", raw: explain(error) }));
    const tookMs = clock.mono() - sentAt;
    if (state === wanted) return passed(`${wanted} after ${humanDuration(tookMs)} (${answer})`);
    const cause = verb === "power-off" ? ". The operating system may ignore the power button" : "";
    if (tookMs >= withinMs)
      return { result: "failed", seen: `not ${wanted} after ${humanDuration(tookMs)}: ${raw} (${answer})${cause}`, isPending: true };
    await clock.sleep(pollMs);
  }
}

export const describeProduct = ({ manufacturer, model }: Pick<BmcIdentity, "manufacturer" | "model">): string =>
  [manufacturer, model].filter(Boolean).join(" ") || "unknown model";

export const describeOverride = ({ once, raw, target }: BootOverride): string =>
  target === "none" ? `none (${raw})` : `${target}, ${once ? "once" : "persistent"} (${raw})`;

/** The values that identify a machine, without placeholders. */
export const identifiersOf = (identity: BmcIdentity): { readonly uuid?: string; readonly serial?: string } =>
  present({ uuid: identity.uuids.find((one) => !isPlaceholderUuid(one)), serial: serialsIn(identity)[0] });

/** The driver itself reads the override back, and throws if it differs. */
const setOverride = async (subject: Subject, target: "pxe" | "none"): Promise<HardwareFinding> => {
  const { answer, did } = await send(subject, "boot-once", (permit) => subject.power.bootOnce(permit, target));
  return did === "sent" ? passed(answer) : notTried(`the override was ${target} already`);
};

const checks: Readonly<Record<CheckName, (subject: Subject) => Promise<HardwareFinding>>> = {
  async identity({ power, signal }) {
    const identity = await power.identity(signal);
    const { firmware, manufacturer, model } = identity;
    const { serial, uuid } = identifiersOf(identity);
    const seen = `${describeProduct(identity)}, serial ${serial ?? "unknown"}, UUID ${uuid ?? "unknown"}, firmware ${firmware ?? "unknown"}`;
    return passed(seen, present({ manufacturer, model, firmware, serial, uuid }));
  },
  async capabilities({ power, signal }) {
    const can = [...(await power.capabilities(signal))].toSorted();
    return passed(can.join(", "), can);
  },
  async "power-state"({ clock, power, signal }) {
    // The earlier checks have logged in and found the system, so this reading is one request.
    const askedAt = clock.mono();
    const { raw, state } = await power.state(signal);
    const seen = `${raw}; the BMC takes ${perRequest(clock.mono() - askedAt)}`;
    return state === "unknown" ? { result: "failed", seen: `neither on nor off: ${raw}` } : passed(seen, state);
  },
  async activity({ power, signal }) {
    const { firmwareUpdate, raw, stagedUpdate, updatesUnknown } = await power.activity(signal);
    if (updatesUnknown && !firmwareUpdate) return { result: "failed", seen: "the BMC failed to list its firmware updates" };
    const update = firmwareUpdate ? "an update is running" : stagedUpdate === undefined ? "no update reported" : "an update is staged";
    return passed(`${update} (${raw})`, { isFlashing: firmwareUpdate, isStaged: stagedUpdate !== undefined });
  },
  async "boot-override"({ power, signal }) {
    const override = await power.bootOverride(signal);
    return passed(describeOverride(override), { target: override.target, once: override.once });
  },
  async "event-log"({ power, signal }) {
    const entries = await power.eventLog({ limit: 16 }, signal);
    const events = entries.flatMap((entry) => entry.power ?? []);
    return passed(`entries read: ${entries.length}, about power: ${events.length}`, events);
  },
  async watts({ power, signal }) {
    const watts = await power.powerReading(signal);
    return passed(`${watts} W`, watts);
  },
  "set-override": (subject) => setOverride(subject, "pxe"),
  "clear-override": (subject) => setOverride(subject, "none"),
  "graceful-off": (subject) => switchPower(subject, "power-off", (permit) => subject.power.off(permit, "graceful")),
  "power-on": (subject) => switchPower(subject, "power-on", subject.power.on),
  "force-off": (subject) => switchPower(subject, "force-off", (permit) => subject.power.off(permit, "hard")),
  async "repeat-off"(subject) {
    const { clock, power } = subject;
    if (!power.repeatOff) return notTried("the driver cannot send it");
    const before = await power.state();
    if (before.state !== "off") return { result: "failed", seen: `the machine did not stay off: ${before.raw}` };
    // A BMC may refuse this in any way, as long as the machine stays off.
    const answer = await power.repeatOff(permitFor(power, "force-off")).then((receipt) => receipt.answer, explain);
    await clock.sleep(pollMs);
    const after = await power.state();
    return after.state === "off" ? passed(`still off (${answer})`) : { result: "failed", seen: `now ${after.raw} (${answer})` };
  },
};

/** The checks that change nothing, in their order. */
export const readChecks: readonly CheckName[] = [
  "identity",
  "capabilities",
  "power-state",
  "activity",
  "boot-override",
  "event-log",
  "watts",
];

/** Tests one capability, of a real BMC or in a replay. Never rejects. */
export const runCheck = (check: CheckName, subject: Subject): Promise<HardwareFinding> => checks[check](subject).catch(findingOf);
