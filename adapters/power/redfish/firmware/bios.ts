import { DeviceError, RefusedError, UnsupportedError } from "#events";
import { at, type Fields, fields, link, list, text, texts } from "../../fields.ts";
import type { BiosPlan, BiosSettings, BiosState, BiosValue, TaskReceipt } from "../../firmware/port.ts";
import { etagOf, patch } from "../etag.ts";
import { readBack } from "../outcome.ts";
import { lacksLicence, licenceHint, statusOfError } from "../reply.ts";
import { type Acting, type Reading, readIfThere } from "./context.ts";
import { readRegistry } from "./registry.ts";
import { isUnfinished } from "./task-state.ts";
import { assertIdle, readTasks } from "./tasks.ts";
import { receiptOf } from "./transfer.ts";
import { createValidator, isSecret } from "./validate.ts";

interface Bios {
  readonly state: BiosState;
  readonly body: Fields;
  /** The path of the settings object, and its ETag. */
  readonly path: string | undefined;
  readonly etag: string | undefined;
}

const unsupported = ({ client }: Reading, why: string): UnsupportedError =>
  new UnsupportedError(client.machine, "BIOS configuration", why, {
    hint: "Change the settings in the machine's BIOS setup, or remove them from lightsout.yaml",
  });

const unlicensed = ({ client }: Reading): UnsupportedError =>
  new UnsupportedError(client.machine, "BIOS configuration", "the BMC lacks the licence for BIOS settings", {
    hint: `${licenceHint}, or remove firmware.settings from lightsout.yaml`,
  });

/** Without a licence, only BIOS settings are unsupported. */
const ifUnlicensed =
  (reading: Reading) =>
  (error: unknown): never => {
    throw lacksLicence(error) ? unlicensed(reading) : error;
  };

const isPlainValue = (entry: [string, unknown]): entry is [string, BiosValue] =>
  ["string", "number", "boolean"].includes(typeof entry[1]) && !isSecret(entry[0]);
const attributesOf = (body: unknown): BiosSettings => Object.fromEntries(Object.entries(fields(body, "Attributes")).filter(isPlainValue));
/** The settings that `other` lacks, or has with another value. */
const without = (settings: BiosSettings, other: BiosSettings): BiosSettings =>
  Object.fromEntries(Object.entries(settings).filter(([name, value]) => at(other, name) !== value));
const appliesOnReset = ({ body }: Bios): boolean => texts(body, "@Redfish.Settings", "SupportedApplyTimes").includes("OnReset");

export async function readBios(reading: Reading): Promise<Bios> {
  const body = await readIfThere(reading, link(reading.system, "Bios")).catch(ifUnlicensed(reading));
  const attributes = attributesOf(body);
  if (Object.keys(attributes).length === 0) throw unsupported(reading, "the BMC shows no BIOS settings");
  const path = link(body, "@Redfish.Settings", "SettingsObject");
  let unknown: Pick<BiosState, "isPendingUnknown"> = {};
  const unlessMissing = (error: unknown): undefined => {
    if (lacksLicence(error)) unknown = { isPendingUnknown: true };
    // Some BMCs have a settings object only while changes are pending.
    else if (statusOfError(error) !== 404) throw error;
  };
  const settings = path === undefined ? undefined : await reading.client.get(path, reading.signal).catch(unlessMissing);
  const messages = list(body, "@Redfish.Settings", "Messages")
    .filter((one) => text(one, "Severity") !== "OK" && !text(one, "MessageId")?.endsWith("Success"))
    .map((one) => [text(one, "Message") ?? text(one, "MessageId"), ...texts(one, "RelatedProperties")].join(" ").slice(0, 300));
  const pending = without(attributesOf(settings?.body), attributes);
  return { state: { attributes, pending, messages, ...unknown }, body, path, etag: settings && etagOf(settings.reply) };
}

function writablePath(reading: Reading, bios: Bios): string {
  if (bios.state.isPendingUnknown) throw unlicensed(reading);
  if (bios.path === undefined) throw unsupported(reading, "the BMC's BIOS settings are read-only");
  if (reading.service.quirks.firmware?.jobs && !appliesOnReset(bios)) {
    throw unsupported(reading, "this BMC's firmware is too old to schedule the change for the next start");
  }
  return bios.path;
}

export async function planBios(reading: Reading, bios: Bios, settings: BiosSettings): Promise<BiosPlan> {
  const { attributes, pending } = bios.state;
  const othersPending = without(pending, settings);
  const differing = Object.entries(without(settings, attributes));
  if (differing.length === 0) return { changes: [], invalid: [], othersPending };
  writablePath(reading, bios);
  const registry = await readRegistry(reading, bios.body).catch(ifUnlicensed(reading));
  if (!registry) throw unsupported(reading, "the BMC serves no attribute registry to validate the settings against");
  const whyInvalid = createValidator(registry, attributes, settings);
  const checked = differing.map(([name, to]) => ({ name, from: attributes[name], to, why: whyInvalid(name, to) }));
  const isReadOnly = (name: string): boolean => ["ReadOnly", "Immutable"].some((flag) => at(registry.entries.get(name), flag) === true);
  const readOnly = differing.map(([name]) => name).filter(isReadOnly);
  return {
    ...(readOnly.length > 0 && { readOnly }),
    changes: checked.flatMap(({ name, from, to, why }) => (why === undefined && from !== undefined ? [{ name, from, to }] : [])),
    invalid: checked.flatMap(({ name, why }) => (why === undefined ? [] : [{ name, why }])),
    othersPending,
  };
}

function refuseOthersChanges(machine: string, othersPending: BiosSettings): void {
  const names = Object.keys(othersPending);
  if (names.length === 0) return;
  throw new RefusedError(`${machine}: other BIOS changes are pending: ${names.slice(0, 10).join(", ")}`, {
    hint: "Apply or discard them in the BMC's web interface",
  });
}

export async function setBios(acting: Acting, settings: BiosSettings): Promise<TaskReceipt> {
  const { client, permit, service, signal } = acting;
  const { machine } = client;
  const bios = await readBios(acting);
  const { changes, invalid, othersPending } = await planBios(acting, bios, settings);
  if (invalid.length > 0) {
    const problems = invalid.map(({ name, why }) => `${name} ${why}`).join("; ");
    throw new RefusedError(`${machine}: invalid BIOS settings: ${problems}`, { hint: "Correct them in lightsout.yaml" });
  }
  refuseOthersChanges(machine, othersPending);
  if (changes.length === 0) return { did: "already", answer: "the settings are set" };

  const missingIn = ({ state }: Bios): string[] => Object.keys(without(settings, { ...state.attributes, ...state.pending }));
  const tasks = await readTasks(acting);
  const job = tasks.find((task) => task.kind === "settings" && isUnfinished(task));
  // Dell never applies pending values that have no job.
  if (missingIn(bios).length === 0 && (job || !service.quirks.firmware?.jobs)) {
    return { did: "already", answer: "the settings are staged", ...(job && { task: { id: job.id } }) };
  }
  assertIdle(machine, permit.verb, tasks);

  const body = {
    Attributes: without(settings, bios.state.attributes),
    ...(appliesOnReset(bios) && { "@Redfish.SettingsApplyTime": { ApplyTime: "OnReset" } }),
  };
  const recheck = (now: unknown): void =>
    refuseOthersChanges(machine, without(without(attributesOf(now), bios.state.attributes), settings));
  const reply = await patch(client, writablePath(acting, bios), body, { etag: bios.etag, gate: () => permit.gate(), signal, recheck });
  const receipt = await receiptOf(acting, reply);
  if (receipt.task) return receipt;

  // A BMC answers 200 if it has taken any one of the values.
  const readMissing = async (): Promise<string[]> => missingIn(await readBios(acting));
  const missing = await readBack({ ...acting, machine }, "the change", readMissing, (names) => names.length === 0);
  if (missing.length === 0) return receipt;
  const message = `the BMC answered ${reply.summary}, but did not stage ${missing.join(", ")}`;
  throw new DeviceError("LO_BMC_REFUSED", { target: machine, operation: permit.verb, effect: "unknown" }, message, {
    hint: "Check the pending BIOS settings and the lockdown mode in the BMC's web interface",
  });
}
