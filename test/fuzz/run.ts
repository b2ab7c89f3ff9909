import { Command } from "commander";
import { whole } from "#test/whole.ts";
import { createDice, type Dice } from "./mutate.ts";

/**
 * `npm run fuzz -- --seed N --count C` (default 1,000,000): so many mutated IPMI datagrams and Redfish bodies through everything that reads
 * them, a twentieth as many readings of AMT with mutated answers, and as many serial consoles,
 * a fiftieth as many requests made from the OpenAPI document to a server that listens, a hundredth as many hostile configurations, and a
 * thousandth as many parsers whose time is measured against the length of something hostile.
 * Ends with one JSON line; what must not be is shown with its input, and the seed that makes it again.
 */
const { seed, count } = new Command("fuzz")
  .option("--seed <number>", "makes a run again", whole(0), Date.now() % 1_000_000_000)
  .option("--count <number>", "how many datagrams, and how many bodies", whole(1), 1_000_000)
  .parse()
  .opts<{ seed: number; count: number }>();
let ok = true;

/** Returns how many went well: all, or those before the first that did not. */
async function fuzz(name: string, rounds: number, one: (dice: Dice) => void | Promise<void>): Promise<number> {
  const dice = createDice(seed);
  const started = performance.now();
  for (let done = 0; done < rounds; done += 1) {
    try {
      const going = one(dice);
      // Awaiting a synchronous result would take longer than computing it.
      if (going) await going;
    } catch (error) {
      process.stderr.write(`${name}, seed ${seed}, after ${done}: ${error instanceof Error ? error.stack : String(error)}\n`);
      ok = false;
      return done;
    }
  }
  process.stdout.write(`${name}: ${rounds} in ${((performance.now() - started) / 1000).toFixed(1)} s, seed ${seed}\n`);
  return rounds;
}

// Printed first, so that you can repeat a run that hangs.
process.stdout.write(`seed ${seed}\n`);

// Loaded late, so that a wrong argument is refused at once.
const { fuzzAmt } = await import("./amt.ts");
const { createApiFuzz } = await import("./api.ts");
const { createConfigFuzz } = await import("./config.ts");
const { fuzzConsole } = await import("./console.ts");
const { fuzzIpmi } = await import("./ipmi.ts");
const { fuzzTime } = await import("./readers.ts");
const { fuzzRedfish } = await import("./redfish.ts");

const api = await createApiFuzz();
const config = createConfigFuzz();
const done = {
  ipmi: await fuzz("IPMI datagrams", count, fuzzIpmi),
  redfish: await fuzz("Redfish bodies", count, fuzzRedfish),
  amt: await fuzz("readings of AMT", Math.ceil(count / 20), fuzzAmt),
  console: await fuzz("serial consoles", Math.ceil(count / 20), fuzzConsole),
  api: await fuzz("HTTP requests", Math.ceil(count / 50), api.one),
  config: await fuzz("configurations", Math.ceil(count / 100), config.one),
  time: await fuzz("times of parsers", Math.ceil(count / 1000), fuzzTime),
};
config.close();
await api.close();
process.stdout.write(`${JSON.stringify({ ok, seed, ...done })}\n`);
process.exitCode = ok ? 0 : 1;
