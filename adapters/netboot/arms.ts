import { createHash, randomBytes, timingSafeEqual } from "node:crypto";
import {
  type Clock,
  encodeToken,
  isSameJson,
  type Json,
  type Kv,
  type KvEntry,
  LightsoutError,
  milliseconds,
  permissionEnd,
  RefusedError,
  startTimer,
  type Timed,
} from "#events";
import {
  type Arm,
  type Arms,
  armName,
  type BootEvidence,
  isArmOf,
  type Offer,
  type Refusal,
  type Stage,
  wipesAfterReading,
} from "./port.ts";
import { checkProfile } from "./profile.ts";

/** An arm as it is stored. */
interface Stored extends Timed<Arm> {
  /** SHA-256 of the token in the newest script. The token itself is not stored, so reading the store gives no access to boot files. */
  readonly digest?: string;
}

/** The new record, and the result for the caller. Without `next` the record stays unchanged. */
interface Decision<T> {
  readonly next?: Stored;
  readonly answer: T;
}

const attempts = 64;
const evidenceKept = 32;
const refusedKept = 8;

/**
 * Stores arms as records in the bucket `arms`. Each change is a compare-and-set, so any number of workers and boot servers can share them.
 */
export function createArms({ kv, clock }: { kv: Kv; clock: Clock }): Arms {
  const read = async (machine: string) => storedIn(await kv.get("arms", encodeToken(machine)));

  async function change<T>(machine: string, decide: (now: Stored | undefined) => Decision<T>): Promise<T> {
    for (let attempt = 0; attempt < attempts; attempt += 1) {
      const entry = await kv.get("arms", encodeToken(machine));
      const { next, answer } = decide(storedIn(entry));
      if (!next) return answer;
      if ((await kv.put("arms", encodeToken(machine), next as unknown as Json, entry?.revision ?? 0)) !== undefined) return answer;
    }
    throw new LightsoutError("LO_CONTENTION", `The boot permission of ${machine} could not be changed: too many writers at once`);
  }

  const noted = (stored: Stored, stage: Stage, detail: string): Stored => ({
    ...stored,
    evidence: [...stored.evidence, { stage, at: clock.now(), detail } satisfies BootEvidence].slice(-evidenceKept),
  });
  const isOpen = (stored: Stored | undefined): stored is Stored =>
    stored?.state === "armed" && clock.now() < permissionEnd(stored.expires, stored.timer, clock);

  /** Records a refused client once for each address and reason, so a client that asks in a loop causes no further writes. */
  function refuse(now: Stored, address: string, why: string): Decision<Refusal> {
    const { machine, run } = now;
    const first = !now.refused.some((one) => one.address === address && one.why === why);
    const answer = { why, machine, run, first };
    if (!first) return { answer };
    return { next: { ...now, refused: [...now.refused, { address, why, at: clock.now() }].slice(-refusedKept) }, answer };
  }

  return {
    async arm(machine, { run, restarts, profile, within }) {
      checkProfile(machine, profile);
      await change(machine, (now) => {
        const isOurs = isArmOf(now, { run, restarts });
        if (!isOurs && isOpen(now)) throw armedByAnother(now);
        if (now && isOurs && !wipesAfterReading(now, profile)) {
          if (now.state !== "armed") throw spent(now);
          if (isOpen(now) && !isSameJson(now.profile, profile)) throw armedByAnother(now);
          if (isOpen(now)) return { answer: undefined };
        }
        const expires = clock.now() + milliseconds(within);
        const timer = startTimer(clock, milliseconds(within));
        const wiping = profile.wipe === true;
        const fresh: Stored = { machine, run, profile, state: "armed", wiping, expires, timer, evidence: [], refused: [] };
        return {
          next: noted(restarts ? { ...fresh, restarts } : fresh, "armed", `until ${new Date(expires).toISOString()}`),
          answer: undefined,
        };
      });
      return armName(machine, run);
    },
    async of(machine) {
      const stored = await read(machine);
      return stored && shown(stored);
    },
    all: async () => (await kv.list("arms")).map((entry) => shown(storedIn(entry))),
    async script(machine, address, objection) {
      if (!isOpen(await read(machine))) return undefined;
      const against = await objection();
      const token = newToken(machine);
      return change<Offer | Refusal | undefined>(machine, (now) => {
        if (!isOpen(now)) return { answer: undefined };
        if (against !== undefined) return refuse(now, address, against);
        if (now.client !== undefined && now.client !== address) {
          return refuse(
            now,
            address,
            `${now.client} already fetched the boot script of ${machine}, so one of the two clients is not ${machine}`,
          );
        }
        const { talos: _, ...rest } = now;
        const given = { ...rest, client: address, digest: digestOf(token) };
        const next = noted(given, "script-fetched", `by ${address}, ${now.wiping ? "to wipe" : "to install"}`);
        return { next, answer: { arm: shown(next), token } };
      });
    },
    async open(token) {
      const stored = await read(machineOf(token));
      return isOpen(stored) && opens(stored, token) ? shown(stored) : undefined;
    },
    sent: (token, stage, detail) =>
      change(machineOf(token), (now) => {
        if (!isOpen(now) || !opens(now, token)) return { answer: undefined };
        const next = noted(now, stage, detail);
        return { next: stage === "initramfs-sent" ? { ...next, wiping: false } : next, answer: undefined };
      }),
    started: (token, address) =>
      change<Arm | Refusal | undefined>(machineOf(token), (now) => {
        if (!isOpen(now) || !opens(now, token)) return { answer: undefined };
        if (now.wiping) return refuse(now, address, `${now.machine} must wipe its disk first`);
        if (now.talos === address) return { answer: shown(now) };
        if (now.talos !== undefined) return refuse(now, address, `another address already used its token (${now.talos})`);
        const next = noted({ ...now, talos: address }, "talos-started", `at ${address}`);
        return { next, answer: shown(next) };
      }),
    consume: (machine, run, proof) =>
      change(machine, (now) => {
        if (now?.run !== run || now.state !== "armed") return { answer: false };
        return { next: noted(closed(now, "consumed"), "consumed", proof), answer: true };
      }),
    disarm: (machine, { run, why }) =>
      change<Arm | undefined>(machine, (now) => {
        if (now?.state !== "armed" || (run !== undefined && now.run !== run)) return { answer: now && shown(now) };
        const next = noted(closed(now, "disarmed"), "disarmed", why);
        return { next, answer: shown(next) };
      }),
  };
}

/** Earlier versions wrote records without `refused` and without a digest. An arm without a digest gives access to nothing. */
function storedIn(entry: KvEntry): Stored;
function storedIn(entry: KvEntry | undefined): Stored | undefined;
function storedIn(entry: KvEntry | undefined): Stored | undefined {
  return entry && { ...{ refused: [] }, ...(entry.value as unknown as Stored) };
}

/** A closed arm gives access to nothing, so its digest is removed. */
const closed = (now: Stored, state: "consumed" | "disarmed"): Stored => ({ ...shown(now), state });

const shown = ({ digest: _, timer: _timer, ...arm }: Stored): Arm => arm;

/** A token starts with the machine's name, so that its arm is found without a search. 192 random bits follow. */
const newToken = (machine: string) => `${Buffer.from(machine).toString("base64url")}.${randomBytes(24).toString("base64url")}`;
const machineOf = (token: string) => Buffer.from(token.split(".")[0] ?? "", "base64url").toString("utf8");

const digestOf = (token: string) => createHash("sha256").update(token).digest("hex");
const opens = ({ digest }: Stored, token: string): boolean =>
  digest !== undefined && timingSafeEqual(Buffer.from(digest), Buffer.from(digestOf(token)));

function armedByAnother(now: Stored): RefusedError {
  const until = new Date(now.expires).toISOString();
  return new RefusedError(
    `Network boot is already enabled for ${now.machine}, by run ${now.run} for ${now.profile.kernel}, until ${until}`,
    {
      code: "LO_ARMED",
      hint: "Wait until that run ends, or disable network boot for the machine",
    },
  );
}

function spent(now: Stored): RefusedError {
  const last = now.evidence.at(-1);
  return new RefusedError(
    `Run ${now.run} already enabled network boot for ${now.machine}, and that permission is ${now.state} (${last?.detail ?? "no reason stored"})`,
    {
      code: "LO_ARM_SPENT",
      hint: "A run can enable network boot only once. Check the machine, then start a new run",
    },
  );
}
