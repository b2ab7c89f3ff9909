import { present, UnsupportedError } from "#events";
import { isLoopback } from "../../../url-host.ts";
import { at, type Fields, fields, link, links, list, numeric, pathOf, text, texts } from "../../fields.ts";
import type { Downloads } from "../../firmware/downloads.ts";
import { imageError } from "../../firmware/image.ts";
import type { FirmwareImage, UpdatePlan } from "../../firmware/port.ts";
import { members } from "../collection.ts";
import { idOf } from "../paths.ts";
import { type Reading, readIfThere } from "./context.ts";
import type { ComponentRecipe } from "./quirks.ts";

/** The request that starts an update. */
export interface UpdateRequest {
  readonly plan: UpdatePlan;
  readonly path: string;
  readonly parameters: Fields;
  /** Present if the BMC downloads the image. */
  readonly downloads?: Downloads;
}

/** Where a BMC could download an image. */
export interface Network {
  readonly downloads: Downloads | undefined;
  /** The BMC's host and port, as in a URL. */
  readonly address: string;
}

type Refuse = (why: string, hint?: string) => never;

export const modelOf = ({ service, system }: Reading): string | undefined => text(system, "Model") ?? text(service.enclosure, "Model");

/** Chooses the request by the vendor's recipe and by what the BMC offers. Only reads. */
export async function planRequest(reading: Reading, image: FirmwareImage, bytes: number, network: Network): Promise<UpdateRequest> {
  const { client, service, system } = reading;
  const refuse: Refuse = (why, hint = "Update it with the vendor's tools, and declare only its version in lightsout.yaml") => {
    throw new UnsupportedError(client.machine, `a ${image.component.toUpperCase()} update`, why, { hint });
  };
  const model = modelOf(reading) ?? refuse("the BMC reports no model to compare the image with");
  if (model !== image.model.trim()) {
    const problem = `is for the model "${image.model}", but ${client.machine} is a "${model}"`;
    throw imageError(image.file, problem, "Declare an image for this model in lightsout.yaml");
  }

  if (service.updates === undefined) refuse("the BMC has no update service");
  const updates = await readIfThere(reading, service.updates);
  if (at(updates, "ServiceEnabled") === false) refuse("the BMC's update service is disabled", "Enable it in the BMC's web interface");
  const recipe = service.quirks.firmware?.recipes.find(
    (one) => (one.model?.test(model) ?? true) && at(updates, ...(one.needs ?? [])) !== undefined,
  );
  if (!recipe) refuse(`Lightsout does not know the update method for the BMC of a ${model}`);
  const component = recipe[image.component];
  if (typeof component === "string") refuse(component);
  const limit = numeric(updates, "MaxImageSizeBytes") ?? 0;
  if (limit > 0 && bytes > limit) {
    const problem = `has ${bytes} bytes, but the BMC of ${client.machine} accepts at most ${limit}`;
    throw imageError(image.file, problem, "Use the image of this component alone, not a bundle");
  }

  const targets = await findTargets(reading, updates, component, refuse);
  const hasTpm = list(system, "TrustedModules").some((module) => text(module, "Status", "State") !== "Absent");
  const parameters = { ...(targets.length > 0 && { Targets: targets }), ...component.parameters, ...(hasTpm && component.withTpm) };
  const plan = { bytes, activation: component.activation, ...present({ needsHostOff: component.needsHostOff }) };
  const action = fields(updates, "Actions", "#UpdateService.SimpleUpdate");
  const paths = { push: pathOf(at(updates, "MultipartHttpPushUri")), pull: pathOf(at(action, "target")) };
  for (const method of recipe.methods) {
    const path = paths[method];
    if (path === undefined) continue;
    if (method === "push") return { plan: { method, ...plan }, path, parameters: { Targets: [], ...parameters } };
    const { downloads, protocol } = await planDownload(reading, action, network, refuse);
    return { plan: { method, ...plan }, path, parameters: { TransferProtocol: protocol, ...parameters }, downloads };
  }
  const names = recipe.methods.map((method) => (method === "push" ? "multipart uploads" : "SimpleUpdate"));
  return refuse(`the BMC does not offer ${names.join(" or ")}`);
}

async function findTargets(reading: Reading, updates: Fields, { target }: ComponentRecipe, refuse: Refuse): Promise<string[]> {
  const { client, service, signal, system } = reading;
  if (target === undefined) return service.others.length > 0 ? refuse("the BMC manages several systems, and could update them all") : [];
  if (target === "none") return [];
  if (target === "system" || target === "manager" || target === "bios") {
    const paths = { system: service.system, manager: service.manager, bios: link(system, "Bios") };
    return [paths[target] ?? refuse(`the BMC links to no ${target} resource`)];
  }
  const collection = link(updates, "FirmwareInventory");
  const listed = collection === undefined ? [] : await members(client, collection, signal);
  if (target === "bios-entry") return [await findBiosEntry(reading, listed, refuse)];
  return [listed.find((path) => idOf(path) === target.inventory) ?? refuse(`the BMC does not list ${target.inventory} in its inventory`)];
}

/** The ids of bmcweb's entries may be hashes, but it links each BIOS entry to the system's Bios. */
async function findBiosEntry(reading: Reading, inventory: readonly string[], refuse: Refuse): Promise<string> {
  const { service, system } = reading;
  const found: string[] = [];
  for (const path of inventory) {
    const entry = await readIfThere(reading, path);
    const related = links(entry, "RelatedItem");
    const isNamed = related.length === 0 && service.others.length === 0 && /^bios([_-]active)?$/i.test(idOf(path));
    const isBios = isNamed || related.some((one) => one === link(system, "Bios"));
    if (isBios && at(entry, "Updateable") !== false && text(entry, "Status", "State") !== "StandbySpare") found.push(path);
  }
  const [only, ...others] = found;
  return only !== undefined && others.length === 0
    ? only
    : refuse(`its firmware inventory has ${found.length} updatable BIOS entries, not one`);
}

const isLocal = (url: URL): boolean => isLoopback(url.hostname.replace(/^\[|\]$/g, ""));

async function planDownload(
  reading: Reading,
  action: Fields,
  { address, downloads }: Network,
  refuse: Refuse,
): Promise<{ downloads: Downloads; protocol: string }> {
  const info = await readIfThere(reading, pathOf(at(action, "@Redfish.ActionInfo")));
  const parameter = list(info, "Parameters").find((entry) => text(entry, "Name") === "TransferProtocol");
  const offered = [...texts(action, "TransferProtocol@Redfish.AllowableValues"), ...texts(parameter, "AllowableValues")];
  const url = downloads && new URL(downloads.url());
  const protocol = url?.protocol === "https:" ? "HTTPS" : "HTTP";
  if (!offered.includes(protocol)) refuse(`the BMC does not offer downloads over ${protocol} (it lists ${offered.join(", ") || "none"})`);
  const hint = "In lightsout.yaml, set netboot.listen and netboot.url to an address that the BMC can reach";
  if (!downloads || !url) refuse("this BMC downloads its images from the boot server, and none is configured", hint);
  if (isLocal(url) && !isLocal(new URL(`http://${address}`))) refuse(`the BMC cannot download images from ${url.origin}`, hint);
  return { downloads, protocol };
}
