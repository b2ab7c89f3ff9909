import { DeviceError } from "#events";
import { at, type Fields, fields, link, links, list, pathOf, text, texts } from "../fields.ts";
import type { Client } from "./client.ts";
import { members } from "./collection.ts";
import { type Expected, hasIdentity } from "./identity.ts";
import { type OptionalReads, optional } from "./optional.ts";
import { idOf, isSamePath } from "./paths.ts";
import { type Picked, pickSystem } from "./systems.ts";
import type { Quirks } from "./vendors.ts";
import { idsIn, openbmc, quirksFor, unnamedVendor } from "./vendors.ts";

/** An action: where to POST, and the allowed values of its type (`undefined`: not listed). */
export interface Action {
  readonly target: string;
  readonly types: readonly string[] | undefined;
}

/** Where the BMC keeps the resources of one machine. Found by following links; ids and paths are never guessed. */
export interface Service extends Pick<Picked, "others" | "neighbours"> {
  readonly quirks: Quirks;
  /** The BMC runs OpenBMC, perhaps under a vendor's name and with that vendor's quirks. */
  readonly isOpenBmc: boolean;
  readonly system: string;
  readonly manager: string | undefined;
  /** The first chassis of the system. `chassisOf` finds all. */
  readonly chassis: string | undefined;
  /** That chassis as read at discovery; empty if it is missing. */
  readonly enclosure: Fields;
  /** The collection of the BMC's chassis. */
  readonly allChassis: string | undefined;
  readonly updates: string | undefined;
  readonly accounts: string | undefined;
  readonly events: string | undefined;
  readonly tasks: string | undefined;
  readonly jobs: string | undefined;
  /** Collections of log services: the system's, the manager's, the chassis'. */
  readonly logs: readonly string[];
  /** Collections of virtual drives: the system's (newer), the manager's (older), or both. */
  readonly media: readonly string[];
  readonly reset: Action | undefined;
  readonly managerReset: Action | undefined;
  /** The `$expand` query that makes a collection include its members; empty if the service does not support `$expand`. */
  readonly expand: string;
  /** The system as read at discovery. It shows which properties exist, not their current values. */
  readonly shape: Fields;
  /** An optional resource, or a part of the system, has failed in a way that may pass. */
  readonly isPartial: boolean;
}

/** Reads root, system, manager and their actions. This takes 5 to 8 requests, so cache the result. Only root and system are needed. */
export async function discover(machine: string, client: Client, expect: Expected, signal?: AbortSignal): Promise<Service> {
  const root = (await client.get("/redfish/v1/", signal)).body;
  const collection = link(root, "Systems");
  if (collection === undefined)
    throw new DeviceError("LO_BMC_PROTOCOL", { target: machine, operation: "discovery", effect: "none" }, "the service has no Systems");
  const { path, body: shape, others, neighbours } = await pickSystem(client, await members(client, collection, signal), expect, signal);
  const extras = client.withProof(path);
  const read = optional(extras, signal, { skipBusy: true });
  // All or nothing: the only member of half a list is not the only one.
  const listWhole = async (one: string | undefined): Promise<readonly string[]> =>
    (one === undefined ? undefined : await read.attempt(members(extras, one, signal))) ?? [];

  const [linked] = links(shape, "Links", "ManagedBy");
  const managers = linked === undefined ? await listWhole(link(root, "Managers")) : [linked];
  const { path: managerPath, withLogs } = await findManager(managers, path, read);
  const allChassis = link(root, "Chassis");
  const chassis = links(shape, "Links", "Chassis")[0] ?? only(others.length > 0 ? [] : await listWhole(allChassis));
  const manager = await read.one(managerPath);
  const enclosure = await read.one(chassis);

  const ofRoot = [text(root, "Vendor"), ...Object.keys(fields(root, "Oem")), text(root, "Product")];
  // bmcweb names itself only in its manager resource.
  const names = [...ofRoot, text(manager, "Model"), ...Object.keys(fields(manager, "Oem")), text(shape, "Manufacturer")];
  names.push(...idsIn(shape), managerPath && idOf(managerPath));
  // A system that has a uuid or a serial is behind a real BMC, whatever its root looks like.
  if (!hasIdentity(shape)) names.push(unnamedVendor(root));
  const reset = await action(shape, "#ComputerSystem.Reset", read);
  const managerReset = await action(manager, "#Manager.Reset", read);
  return {
    quirks: quirksFor(names.filter((name) => name !== undefined)),
    isOpenBmc: names.some((name) => openbmc.names.test(name ?? "")),
    system: path,
    others,
    neighbours,
    manager: managerPath,
    chassis,
    allChassis,
    enclosure,
    updates: link(root, "UpdateService"),
    accounts: link(root, "AccountService"),
    events: link(root, "EventService"),
    tasks: link(root, "Tasks"),
    jobs: link(root, "JobService"),
    logs: [shape, withLogs ?? manager, enclosure].flatMap((owner) => link(owner, "LogServices") ?? []),
    media: [shape, manager].flatMap((owner) => link(owner, "VirtualMedia") ?? []),
    reset,
    managerReset,
    expand: at(root, "ProtocolFeaturesSupported", "ExpandQuery", "Levels") === true ? "$expand=.($levels=1)" : "",
    shape,
    isPartial: read.isIncomplete() || Object.hasOwn(shape, "error"),
  };
}

const only = <Item>(items: readonly Item[]): Item | undefined => (items.length === 1 ? items[0] : undefined);

const maxManagers = 16;

interface FoundManager {
  readonly path?: string | undefined;
  /** If the system's manager is unknown: the only candidate that has logs. That is reason enough to read them, but not to reset it. */
  readonly withLogs?: Fields | undefined;
}

/** The manager of a system: the only one, the one that links to the system, or the only BMC. */
async function findManager(paths: readonly string[], system: string, read: OptionalReads): Promise<FoundManager> {
  if (paths.length === 1) return { path: paths[0] };
  const candidates: { readonly path: string; readonly body: Fields }[] = [];
  for (const path of paths.slice(0, maxManagers)) {
    const body = await read.one(path);
    const servers = links(body, "Links", "ManagerForServers");
    if (servers.some((one) => isSamePath(one, system))) return { path };
    if (servers.length === 0) candidates.push({ path, body });
  }
  const bmc = only(candidates.filter(({ body }) => text(body, "ManagerType") === "BMC"));
  return bmc ? { path: bmc.path } : { withLogs: only(candidates.filter(({ body }) => link(body, "LogServices")))?.body };
}

/** An action with its allowed types, which are listed inline or in `@Redfish.ActionInfo`. */
async function action(owner: Fields, name: string, read: OptionalReads): Promise<Action | undefined> {
  const found = fields(owner, "Actions", name);
  const target = pathOf(at(found, "target"));
  if (target === undefined) return undefined;
  const inline = resetTypes(texts(found, "ResetType@Redfish.AllowableValues"));
  const info = pathOf(at(found, "@Redfish.ActionInfo"));
  if (inline || info === undefined) return { target, types: inline };
  // ActionInfo is optional: the action works even if the service cannot return it.
  const parameter = list(await read.one(info), "Parameters").find((entry) => text(entry, "Name") === "ResetType");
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
