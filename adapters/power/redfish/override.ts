import { DeviceError, type DeviceErrorCode, explain } from "#events";
import { type Fields, fields } from "../fields.ts";
import type { BootCheck, BootOverride, BootTarget, Receipt } from "../port.ts";
import { bootForms, isArmed, overrideOf, planBoot, settingsOf, takesUri } from "./boot.ts";
import type { Client } from "./client.ts";
import { etagOf, patch } from "./etag.ts";
import { changeImage, type MediaContext, requireFreeDrive, type Writing } from "./media.ts";
import { optional } from "./optional.ts";
import { follow, readBack } from "./outcome.ts";
import { accepted, isPassing, type Reply, requireProperty } from "./reply.ts";

/** The override in effect: from the settings resource if that contains one (iDRAC10), otherwise from the system. */
export async function readOverride(
  client: Client,
  system: Fields,
  signal?: AbortSignal,
): Promise<{ settings: Fields; override: BootOverride }> {
  const path = settingsOf(system);
  const settings = await optional(client, signal).one(path);
  const own = Object.hasOwn(fields(settings, "Boot"), "BootSourceOverrideTarget");
  return { settings, override: overrideOf(own ? settings : system) };
}

/** Only reads. Throws the errors that `setOverride` would throw before its first write. */
export async function checkOverride(
  context: MediaContext & { readonly system: Fields },
  target: BootTarget,
  uri: string,
  signal?: AbortSignal,
): Promise<BootCheck> {
  const { client, machine, service, system } = context;
  const { settings } = await readOverride(client, system, signal);
  planBoot({ machine, system, settings, target, uri, quirks: service.quirks });
  if (target === "cd") await requireFreeDrive(context, uri, signal);
  return { needsDhcp: target === "http" && !takesUri(system, settings) };
}

/**
 * Makes the machine boot from `target` at its next start only, and reads the override back. Inserts or ejects the boot image first. If a
 * step fails after the BMC accepted an earlier one, the effect is unknown.
 */
export async function setOverride(writing: Writing, target: BootTarget, uri: string | undefined): Promise<Receipt> {
  const { client, clock, machine, permit, reply, service, system } = writing;
  requireProperty(reply, "Boot", machine);
  const { settings, override } = await readOverride(client, system, permit.signal);
  const wanted = { machine, system, settings, target, uri, quirks: service.quirks };
  const plan = planBoot(wanted);
  const answers = await changeImage(writing, target, uri);
  const shownUri = takesUri(system, settings) ? uri : undefined;
  if (isArmed(override, target, shownUri)) {
    return answers.length === 0 ? { did: "already", answer: override.raw } : { did: "sent", answer: answers.join("; ") };
  }
  const write = async (path: string, forms: readonly Fields[], etag: string | undefined) => {
    const answer = await patchBoot(writing, path, forms, etag);
    accepted(answer, { target: machine, operation: "boot-once", changes: true });
    answers.push(await follow(answer, { machine, operation: "boot-once", client, clock, signal: permit.signal }));
  };
  try {
    const settingsPath = settingsOf(system);
    if (settingsPath !== undefined && Object.keys(plan.settings).length > 0) {
      await write(settingsPath, [plan.settings], etagOf((await client.get(settingsPath, permit.signal)).reply));
    }
    if (Object.keys(plan.system).length > 0) await write(service.system, bootForms(wanted), etagOf(reply));
  } catch (cause) {
    throw answers.length === 0 ? cause : partlyWritten(machine, cause);
  }
  const reread = async () => (await readOverride(client, (await client.get(service.system, permit.signal)).body, permit.signal)).override;
  const seen = await readBack(writing, "the override", reread, (now) => isArmed(now, target, shownUri));
  if (isArmed(seen, target, shownUri)) return { did: "sent", answer: `${answers.join("; ")}; reads back ${seen.raw}` };
  const about = { target: machine, operation: "boot-once", effect: "unknown" } as const;
  throw new DeviceError("LO_BMC_REFUSED", about, `the override was accepted, but reads back ${seen.raw}`, {
    hint: "This BMC does not set a one-time boot target reliably; check its boot settings before the next start",
  });
}

/** Sends the forms in turn until one is not refused as invalid. If all are, returns the first refusal. */
async function patchBoot(writing: Writing, path: string, [boot, ...others]: readonly Fields[], etag: string | undefined): Promise<Reply> {
  const { client, permit } = writing;
  const isInvalid = (reply: Reply): boolean => reply.status === 400 && !isPassing(reply);
  const first = await patch(client, path, { Boot: boot }, { etag, gate: () => permit.gate(), signal: permit.signal });
  if (!isInvalid(first) || others.length === 0) return first;
  const next = await patchBoot(writing, path, others, etag);
  return isInvalid(next) ? first : next;
}

/** The error if one write was accepted and a later one failed. Its effect is unknown, even if the failed write had none. */
function partlyWritten(machine: string, cause: unknown): DeviceError {
  const code = cause instanceof DeviceError ? (cause.code as DeviceErrorCode) : "LO_BMC_PROTOCOL";
  return new DeviceError(
    code,
    { target: machine, operation: "boot-once", effect: "unknown" },
    `the boot override was only partly written: ${explain(cause)}`,
    {
      cause,
    },
  );
}
