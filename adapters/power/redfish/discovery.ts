import { DeviceError } from "#events";
import { at, type Fields, fields, link, links, list, pathOf, text, texts } from "../fields.ts";
import { type Client, optional } from "./client.ts";
import { members } from "./collection.ts";
import { contradiction, type Expected } from "./identity.ts";
import type { Quirks } from "./vendors.ts";
import { quirksFor, unnamedVendor } from "./vendors.ts";

/** An action: where to POST, and the allowed values of its type (`undefined`: not listed). */
export interface Action {
  readonly target: string;
  readonly types: readonly string[] | undefined;
}

/** Where the BMC keeps the resources of one machine. Found by following links; ids and paths are never guessed. */
export interface Service {
  readonly quirks: Quirks;
  readonly system: string;
  readonly manager: string | undefined;
  readonly chassis: string | undefined;
  /** Whether the chassis links to anything that may hold a power meter. */
  readonly metered: boolean;
  readonly updates: string | undefined;
  readonly accounts: string | undefined;
  readonly events: string | undefined;
  readonly tasks: string | undefined;
  /** Collections of log services: the system's, the manager's, the chassis'. */
  readonly logs: readonly string[];
  /** Collections of virtual drives: the system's (newer), the manager's (older), or both. */
  readonly media: readonly string[];
  readonly reset: Action | undefined;
  readonly managerReset: Action | undefined;
  /** The `$expand` query that makes a collection include its members; empty if the service does not support `$expand`. */
  readonly expand: string;
  /** The property that proves a reset on this firmware. Chosen once, so that values of different properties are never compared. */
  readonly proof: "LastResetTime" | "LastBootTimeSeconds" | undefined;
  /** The system as read at discovery. It shows which properties exist, not their current values. */
  readonly shape: Fields;
}

/** Reads root, system, manager and their actions. This takes 5 to 8 requests, so cache the result. */
export async function discover(machine: string, client: Client, expect: Expected, signal?: AbortSignal): Promise<Service> {
  const read = async (path: string) => (await client.get(path, signal)).body;
  const root = await read("/redfish/v1/");
  const readOptional = (path: string) => optional(client, path, signal);
  const missing = (what: string) =>
    new DeviceError("LO_BMC_PROTOCOL", { target: machine, operation: "discovery", effect: "none" }, `the service has no ${what}`);

  const collection = link(root, "Systems");
  if (collection === undefined) throw missing("Systems");
  const { path, body: shape } = await pick(machine, await members(client, collection, signal), expect, read);
  const managerPath = links(shape, "Links", "ManagedBy")[0] ?? (await only(client, link(root, "Managers"), signal));
  const chassis = links(shape, "Links", "Chassis")[0] ?? (await only(client, link(root, "Chassis"), signal));
  const manager = managerPath === undefined ? {} : await read(managerPath);
  const enclosure = chassis === undefined ? {} : await read(chassis);

  const ofRoot = [text(root, "Vendor"), ...Object.keys(fields(root, "Oem")), text(root, "Product")];
  // bmcweb names itself only in its manager resource.
  const names = [...ofRoot, text(manager, "Model"), ...Object.keys(fields(manager, "Oem")), text(shape, "Manufacturer")];
  // A system that has a uuid or a serial is behind a real BMC, whatever its root looks like.
  if (!Object.hasOwn(shape, "UUID") && !Object.hasOwn(shape, "SerialNumber")) names.push(unnamedVendor(root));
  return {
    quirks: quirksFor(names.filter((name) => name !== undefined)),
    system: path,
    manager: managerPath,
    chassis,
    metered: ["EnvironmentMetrics", "Power", "PowerSubsystem"].some((name) => link(enclosure, name) !== undefined),
    updates: link(root, "UpdateService"),
    accounts: link(root, "AccountService"),
    events: link(root, "EventService"),
    tasks: link(root, "Tasks"),
    logs: [shape, manager, enclosure].flatMap((owner) => link(owner, "LogServices") ?? []),
    media: [shape, manager].flatMap((owner) => link(owner, "VirtualMedia") ?? []),
    reset: await action(shape, "#ComputerSystem.Reset", readOptional),
    managerReset: await action(manager, "#Manager.Reset", readOptional),
    expand: at(root, "ProtocolFeaturesSupported", "ExpandQuery", "Levels") === true ? "$expand=.($levels=1)" : "",
    proof: Object.hasOwn(shape, "LastResetTime")
      ? "LastResetTime"
      : Object.hasOwn(fields(shape, "BootProgress"), "LastBootTimeSeconds")
        ? "LastBootTimeSeconds"
        : undefined,
    shape,
  };
}

async function only(client: Client, collection: string | undefined, signal?: AbortSignal): Promise<string | undefined> {
  const found = collection === undefined ? [] : await members(client, collection, signal);
  return found.length === 1 ? found[0] : undefined;
}

/** The last part of a system's path, which is its Id. */
export const idOf = (path: string): string => path.replace(/\/$/, "").split("/").at(-1) ?? "";

/** Picks the machine's system. Of several, the one that is named is used, or else the one with the expected uuid or serial. */
async function pick(
  machine: string,
  paths: readonly string[],
  expect: Expected,
  read: (path: string) => Promise<Fields>,
): Promise<{ path: string; body: Fields }> {
  const ids = paths.slice(0, 21).map(idOf).join(", ");
  const correct = `Set this machine's uuid or serial in lightsout.yaml to what its BMC reports${ids && `, or bmc.system to one of ${ids}`}`;
  const refuse = (why: string, hint = correct) =>
    new DeviceError("LO_BMC_IDENTITY", { target: machine, operation: "discovery", effect: "none" }, why, { hint });
  const [first] = expect.system === undefined ? paths : paths.filter((path) => idOf(path) === expect.system);
  if (first === undefined) throw refuse(`the BMC lists no system${expect.system === undefined ? "" : ` ${expect.system}`}`);
  if (paths.length === 1 || expect.system !== undefined) return { path: first, body: await read(first) };
  if ((expect.uuid ?? expect.serial) === undefined) {
    const hint = `Name one of ${ids}: with lightsout init --system, or in bmc.system`;
    throw refuse(`the BMC has ${paths.length} systems, and nothing says which one is meant`, hint);
  }
  const matching: { path: string; body: Fields }[] = [];
  for (const path of paths) {
    const body = await read(path);
    if (contradiction(body, expect).matched > 0 && contradiction(body, expect).why === undefined) matching.push({ path, body });
  }
  const [match] = matching;
  if (match && matching.length === 1) return match;
  throw refuse(`${matching.length} of the BMC's ${paths.length} systems have the expected uuid and serial`);
}

/** An action with its allowed types, which are listed inline or in `@Redfish.ActionInfo`. */
async function action(owner: Fields, name: string, readOptional: (path: string) => Promise<Fields>): Promise<Action | undefined> {
  const found = fields(owner, "Actions", name);
  const target = pathOf(at(found, "target"));
  if (target === undefined) return undefined;
  const inline = resetTypes(texts(found, "ResetType@Redfish.AllowableValues"));
  const info = pathOf(at(found, "@Redfish.ActionInfo"));
  if (inline || info === undefined) return { target, types: inline };
  // ActionInfo is optional: the action works even if the service cannot return it.
  const parameter = list(await readOptional(info), "Parameters").find((entry) => text(entry, "Name") === "ResetType");
  return { target, types: resetTypes(texts(parameter, "AllowableValues")) };
}

const typeNames =
  /GracefulShutdown|GracefulRestart|ForceRestart|ForceOff|ForceOn|FullPowerCycle|PowerCycle|PushPowerButton|Suspend|Resume|Pause|Nmi|On/g;

/** The reset types in a list. Splits values that run together: Supermicro 1.14 lists "GracefulShutdownGracefulRestart". */
export function resetTypes(values: readonly string[]): readonly string[] | undefined {
  if (values.length === 0) return undefined;
  return values.flatMap((value) => {
    const parts = value.match(typeNames) ?? [];
    return parts.join("") === value ? parts : [value];
  });
}
