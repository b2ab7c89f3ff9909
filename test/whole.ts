import { InvalidArgumentError } from "commander";

/** Reads an option as a whole number of at least `least`. A run with zero or NaN rounds would pass without testing anything. */
export const whole =
  (least: number) =>
  (text: string): number => {
    const number = Number(text);
    if (text.trim() !== "" && Number.isSafeInteger(number) && number >= least) return number;
    throw new InvalidArgumentError(`Give a whole number, ${least} or more.`);
  };
