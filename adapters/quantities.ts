import { type Duration, durationSpelling, milliseconds, readDuration } from "#events";
import { like, Refused, value } from "./values.ts";

// The readers of numbers, watts, durations and shares in `lightsout.yaml`.

// Spreadsheets add decimals. Three of them may be thousands, as in 1.000.
const wholeNumber = /^\d{1,9}$|^\d{1,9}[.,]00?$|^\d([.,]\d+)?[eE]\+0?\d$/;

/** `NaN` for any other text, and if an exponent hides digits: `1.23E+03` may have been 1234. */
function readWhole(given: string): number {
  if (!wholeNumber.test(given)) return Number.NaN;
  const number = Number(given.replace(",", "."));
  const digits = given.replace(/e.*|\D/gi, "").length;
  return Number.isInteger(number) && digits >= String(number).length ? number : Number.NaN;
}

/** A whole number within bounds. */
export const whole = (least: number, most: number) =>
  value(
    `a whole number from ${least} to ${most}`,
    (given) => {
      const number = readWhole(given);
      return number >= least && number <= most ? number : new Refused("is not valid", `Write a whole number from ${least} to ${most}`);
    },
    { anyOf: [{ type: "integer", minimum: least, maximum: most }, like(wholeNumber)] },
  );

const power = /^((?:\d{1,9}|\d{1,3}(?: \d{3})+)(?:[.,]\d\d?)?|\d(?:[.,]\d+)?[eE]\+0?\d) ?(?:([kK]?)[wW](?:atts?)?)?$/;

/** Whole watts from 1 to `most`: `750`, `750 W` or `1.2 kW`. */
export const watts = (most: number) =>
  value(
    "watts, such as 750",
    (given) => {
      const [, digits = "", kilo] = power.exec(given) ?? [];
      const number = Number(`${digits.replace(",", ".").replaceAll(" ", "")}${kilo ? "e3" : ""}`);
      if (Number.isInteger(number) && number >= 1 && number <= most) return number;
      return new Refused("is not valid", `Write a whole number from 1 to ${most}, without separators, such as 1200, 1200 W or 1.2 kW`);
    },
    { anyOf: [{ type: "integer", minimum: 1, maximum: most }, like(wholeNumber), like(power, "750 W")] },
  );

/** A duration above zero and at most `most`. `alternative` is appended to the advice for a refused value. */
export const duration = (most: Duration, alternative = "") =>
  value(
    'a duration such as "90s", "5m" or "2h"',
    (given): Duration | Refused => {
      const time = readDuration(given);
      if (!time) return new Refused("is not a duration", `Write it like "90s", "5m" or "2h"${alternative}`);
      const length = milliseconds(time);
      if (length > 0 && length <= milliseconds(most)) return time;
      return new Refused("is out of range", `Use a value above 0 and at most ${most}${alternative}`);
    },
    like(durationSpelling, "90s", "5m", "2h"),
  );

/** A share such as `0.2` or `20%`, above zero and at most `most`. */
export const share = (most: number) =>
  value(
    "a share such as 0.2 or 20%",
    (given) => {
      const match = /^(\d{1,3}(?:\.\d{1,6})?)(%?)$/.exec(given);
      const number = match ? Number(match[1]) / (match[2] === "%" ? 100 : 1) : Number.NaN;
      if (number > 0 && number <= most) return number;
      return new Refused("is not valid", `Write a share above 0 and at most ${most}, such as 0.2 or 20%`);
    },
    { anyOf: [{ type: "number", exclusiveMinimum: 0, maximum: most }, like(/^\d{1,3}(\.\d{1,6})?%?$/, "20%")] },
  );

/** A number of times within a duration, as a budget limits it: `"2/6h"`. */
export type Limit = `${number}/${Duration}`;

/** A limit of 1 to 100 times within at most 30 days. */
export const limit = value(
  'a limit such as "2/6h"',
  (given): Limit | Refused => {
    const [count = "", time = "", ...rest] = given.split("/");
    const window = readDuration(time);
    const fits = /^\d{1,3}$/.test(count) && Number(count) >= 1 && Number(count) <= 100 && window !== undefined && rest.length === 0;
    if (fits && milliseconds(window) > 0 && milliseconds(window) <= milliseconds("30d")) return `${Number(count)}/${window}`;
    return new Refused("is not a limit", 'Write a number and a time, such as "2/6h": from 1 to 100 in at most 30d');
  },
  like(new RegExp(durationSpelling.source.replaceAll("^", "^\\d{1,3}/")), "2/6h"),
);
