import { Failure } from "#adapters/cli/mod.ts";
import type { BmcTestOptions } from "#adapters/cli/test-bmc-hooks.ts";
import type { BmcIdentity } from "#adapters/power/port.ts";
import { serialsIn } from "#events";
import { describeProduct } from "../../transcripts/checks.ts";
import { agrees, noTerminal } from "../init/questions.ts";

const warnings = {
  off: ["The machine will be powered on, and lose power a few seconds later, while its firmware starts."],
  on: [
    "The machine will lose power. It is shut down, powered on, forced off while its firmware starts, and powered on again.",
    "If the BMC cannot shut it down within 3 minutes, it is forced off while it runs.",
    "Nothing is drained, and everything on it stops. For a Node of a cluster, use `lightsout drill` instead.",
  ],
} as const;

/** Shows the machine and asks once. Throws unless the person agrees. A machine that is on needs its serial, also from a script. */
export async function requireConsent(asked: BmcTestOptions, address: string, identity: BmcIdentity, state: "on" | "off"): Promise<void> {
  const { confirm, say, terminal, yes } = asked;
  const serials = serialsIn(identity);
  const [what, accepted] = serials.length > 0 ? ["the machine's serial", serials] : ["the BMC's address", [address]];
  say("");
  say(`${describeProduct(identity)}, ${serials.length > 0 ? `serial ${serials[0]}` : "without a usable serial"}, is ${state}.`);
  for (const line of warnings[state]) say(line);
  say("A one-time boot override is set and cleared. The power state and the override are restored afterwards.");

  if (confirm === undefined && state === "off") {
    if (yes || (await agrees(terminal, "Test this machine?"))) return;
    if (!terminal) throw noTerminal("The test needs confirmation", "Add --yes, or --read-only");
    throw new Failure("failed", "Nothing was changed", { hint: "To test without switching the machine, add --read-only" });
  }
  const typed = confirm ?? (await terminal?.ask(`To continue, type ${what}: `));
  if (typed === undefined) throw noTerminal("The machine is on", `Add --confirm with ${what}, or --read-only`);
  if (accepted.some((one) => one.trim().toLowerCase() === typed.trim().toLowerCase())) return;
  throw new Failure("failed", `That is not ${what}. Nothing was changed`, {
    hint: "Check that this is the right BMC. To test without switching the machine, add --read-only",
  });
}
