import type { BootOverride } from "#adapters/power/port.ts";
import { explain } from "#events";
import { describeOverride, runCheck, type Subject, send } from "../../transcripts/checks.ts";
import { readFlash, readPatiently } from "./readings.ts";

/** Whether `restoreOverride` can set this override again. */
export const isRestorable = ({ power }: Subject, { once, target }: BootOverride): boolean =>
  power.restoreOverride !== undefined || target === "none" || (once && target !== "other" && target !== "http");

/** Sets the override that was found, and reads it back. Returns what a person must do if that fails. */
export async function restoreOverride(subject: Subject, found: BootOverride): Promise<string | undefined> {
  const { power } = subject;
  const restore = async (): Promise<undefined> => {
    const { target } = found;
    const sending = send(subject, "boot-once", (permit) =>
      power.restoreOverride ? power.restoreOverride(permit, found) : power.bootOnce(permit, target === "other" ? "none" : target),
    );
    // Only the reading decides: a BMC that has refused our override may refuse this request too.
    const answer = await sending.then((receipt) => receipt.answer, explain);
    const now = await power.bootOverride();
    if (now.target !== target || now.once !== found.once) throw new Error(`it is ${describeOverride(now)}; ${answer}`);
  };
  return readPatiently(subject, restore).catch(
    (error: unknown) =>
      `The boot override was not restored (${explain(error)}). The machine may boot from the network at its next start. Before you start it, set the override to ${describeOverride(found)} in the BMC's web interface.`,
  );
}

/** Returns the machine to the power state that was found. Returns what a person must do if that fails. */
export async function restorePower(subject: Subject, found: "on" | "off", offForMs: number): Promise<string | undefined> {
  const readState = async (): Promise<"on" | "off"> => {
    const { raw, state } = await subject.power.state();
    if (state === "unknown") throw new Error(`the BMC reports ${raw}`);
    return state;
  };
  const restore = async (): Promise<undefined> => {
    let why = "";
    for (const check of found === "on" ? (["power-on", "power-on"] as const) : (["force-off", "graceful-off"] as const)) {
      if ((await readPatiently(subject, readState)) === found) return;
      if (found === "on") await subject.clock.sleep(offForMs);
      const flash = await readFlash(subject);
      // A machine that ran before is started even if its BMC cannot list updates, but it is never cut on a doubt.
      if (flash && (found === "off" || flash.isRunning)) throw new Error(`${flash.why}; wait until it has ended`);
      why = (await runCheck(check, subject)).seen;
    }
    if ((await readPatiently(subject, readState)) !== found) throw new Error(why);
  };
  return restore().catch(
    (error: unknown) =>
      `The machine was ${found} before the test, and may not be ${found} now (${explain(error)}). Power it ${found} in the BMC's web interface, or with its power button.`,
  );
}
