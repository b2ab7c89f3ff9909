// How soon the pods of a failed worker must run again.
import { failures, methods } from "./failures.ts";
import { type Method, playOutage } from "./outage.ts";
import { minutes, type Story } from "./rig.ts";
import { brokenAmong, defineTable, inMinutes, type Outcome } from "./table.ts";

type Goal = Method & { readonly withinMs: number };

async function playHang({ withinMs, ...method }: Goal, story?: Story): Promise<Outcome> {
  const { broken, details, podsAt } = await playOutage(failures.hang, { ...method, story });
  return { text: inMinutes(podsAt, 1), broken: [...broken, ...brokenAmong({ "goal missed": podsAt > withinMs })], details };
}

export const speedGoals = defineTable({
  name: "goals by speed",
  caption: "Minutes from a hang until both pods run again, by the time that the BMC takes for a request.",
  rows: { hang: {} },
  columns: {
    quick: { withinMs: 100_000 },
    "2.5 s": { ...methods.slow, withinMs: 3 * minutes },
    "6 s": { conditions: { requestMs: 6000 }, withinMs: 10 * minutes },
  },
  play: (_, goal, story) => playHang(goal, story),
});

export const lossGoals = defineTable<Goal, number>({
  name: "goals by seed",
  caption: "Minutes from a hang until both pods run again, if the BMC misses one call in ten.",
  rows: {
    "reset time": { withinMs: 3 * minutes },
    "no reset time": { hasResetTime: false, withinMs: 7 * minutes },
  },
  columns: Object.fromEntries(Array.from({ length: 10 }, (_, seed) => [seed, seed])),
  play: (goal, seed, story) => playHang({ ...goal, conditions: { ...methods.lossy.conditions, seed } }, story),
});

/** The supply is replaced too late to help the pods. */
const deadSupply = { ...failures["supply, 2 h"], forMs: 15 * minutes };

export const supplyGoals = defineTable<string, Method>({
  name: "goals for a dead supply",
  caption: "Minutes from the failure of a power supply until both pods run again. The goal is 12 minutes and one confirmation.",
  rows: { "trust auto": "auto", "trust ask": "ask" },
  columns: { BMC: methods.quick, "no BMC": methods.none },
  async play(trust, method, story) {
    const { answers, broken, details, podsAt } = await playOutage(deadSupply, { ...method, siteKeys: { trust }, story });
    const missed = brokenAmong({ "goal missed": podsAt > 12 * minutes, "not one confirmation": answers.join() !== "attest" });
    return { text: inMinutes(podsAt, 1), broken: [...broken, ...missed], details };
  },
});
