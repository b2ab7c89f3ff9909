import { Refused, section, value, word } from "#adapters/values.ts";
import type { MaxUnavailable } from "#functions/shared/rules/policy.ts";

const form = /^([1-9]\d{0,4}|(100|[1-9]\d?(\.\d{1,2})?|0\.(0[1-9]|[1-9]\d?)) ?%)$/;

/** A number of machines, or a share of them. */
export const maxUnavailable = value(
  "a number of machines such as 3, or a share such as 10%",
  (given): MaxUnavailable | Refused => {
    if (!form.test(given)) return new Refused("is not valid", "Write a whole number from 1, or a share up to 100%, such as 10%");
    return given.endsWith("%") ? { percent: Number.parseFloat(given) } : Number(given);
  },
  word(form, "10%"),
);

/** `upgrade` in a pool. */
export const poolUpgrade = section({
  maxUnavailable: maxUnavailable
    .optional()
    .describe("Maximum number of this pool's workers that may be unavailable in a rollout; default: the site's setting."),
});
