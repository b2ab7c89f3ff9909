import { type Clock, DeviceError, type Permit, UnsupportedError } from "#events";
import { at, type Fields, fields, pathOf, text, texts } from "../fields.ts";
import type { BootTarget } from "../port.ts";
import type { Client } from "./client.ts";
import { members } from "./collection.ts";
import type { Service } from "./discovery.ts";
import { etagOf, patch } from "./etag.ts";
import { optional } from "./optional.ts";
import { follow, readBack } from "./outcome.ts";
import { idOf } from "./paths.ts";
import { accepted, notesOf, type Reply } from "./reply.ts";

/** What is needed to find a machine's virtual drive. */
export interface MediaContext {
  readonly machine: string;
  readonly client: Client;
  readonly service: Service;
}

/** One act in one session, with the system as it was just read. */
export interface Writing extends MediaContext {
  readonly clock: Clock;
  readonly permit: Permit;
  readonly system: Fields;
  readonly reply: Reply;
}

/** A virtual drive that the BMC presents to the machine (DSP0268, VirtualMedia). */
interface Drive {
  readonly path: string;
  /** The actions that insert and eject an image; `undefined` if the BMC uses a PATCH of the drive for both. */
  readonly actions: { readonly insert: string; readonly eject: string } | undefined;
  /** The inserted image. */
  readonly image: string | undefined;
}

/**
 * Inserts the image `uri` into the virtual CD drive for the target `cd`, and ejects it for `none`. Reads the drive back and returns what
 * was done. Leaves an image that somebody else inserted: for `cd`, throws an error that names it.
 */
export async function changeImage(writing: Writing, target: BootTarget, uri: string | undefined): Promise<string[]> {
  if (uri === undefined || (target !== "cd" && target !== "none")) return [];
  const { signal } = writing.permit;
  const drive = await (target === "none" ? driveOf(writing, signal) : requireFreeDrive(writing, uri, signal));
  if (target === "none" ? drive.image !== uri : drive.image === uri) return [];
  const ejected = drive.image === undefined ? [] : [await change(writing, drive, undefined, `ejected ${drive.image}`)];
  return target === "none" ? ejected : [...ejected, await change(writing, drive, uri, `inserted ${uri}`)];
}

/** The drive for `uri`. It is empty, or has an image that an interrupted install has left. */
export async function requireFreeDrive(context: MediaContext, uri: string, signal?: AbortSignal): Promise<Drive> {
  const drive = await driveOf(context, signal);
  if (drive.image === undefined || drive.image === uri || isSameCache(drive.image, uri)) return drive;
  throw new DeviceError("LO_BMC_REFUSED", about(context, "none"), `its virtual drive already holds ${drive.image}`, {
    hint: "Someone may be installing manually. If not, eject the image in the BMC's web interface",
  });
}

/** Whether both images are assets of one boot server. */
function isSameCache(image: string, uri: string): boolean {
  const [cache] = /^.+?\/assets\//.exec(uri) ?? [];
  return cache !== undefined && image.startsWith(cache);
}

/** @param image the image that the drive must contain afterwards; `undefined`: none */
async function change(writing: Writing, drive: Drive, image: string | undefined, done: string): Promise<string> {
  const { client, clock, machine, permit } = writing;
  const reply = accepted(await send(writing, drive, image), { target: machine, operation: "boot-once", changes: true });
  await follow(reply, { machine, operation: "boot-once", client, clock, signal: permit.signal });
  const reread = async () => imageIn((await client.get(drive.path, permit.signal)).body);
  const seen = await readBack(writing, "the image", reread, (now) => now === image);
  if (seen === image) return done;
  throw new DeviceError("LO_BMC_REFUSED", about(writing, "unknown"), `accepted, but the virtual drive reads ${seen ?? "empty"}`, {
    hint: "Check that the BMC can reach the address, and that its licence allows virtual media",
  });
}

/**
 * Sends only what the standard requires, because older firmware refuses optional properties (Supermicro X11;
 * github.com/bmc-toolbox/bmclib/pull/398).
 */
async function send({ client, permit }: Writing, drive: Drive, image: string | undefined): Promise<Reply> {
  const how = { gate: () => permit.gate(), signal: permit.signal };
  if (!drive.actions) {
    const etag = etagOf((await client.get(drive.path, permit.signal)).reply);
    return await patch(client, drive.path, { Image: image ?? null, Inserted: image !== undefined }, { etag, ...how });
  }
  if (image === undefined) return await client.change({ method: "POST", path: drive.actions.eject, body: {}, ...how });
  const insert = (body: Fields) => client.change({ method: "POST", path: drive.actions?.insert ?? "", body, ...how });
  const reply = await insert({ Image: image });
  // Some BMCs require the protocol, although the address already contains it (sushy). The refused request had no effect, so it can be sent
  // again.
  const needsProtocol =
    reply.status === 400 && notesOf(reply.body).some(({ args, message }) => `${message} ${args}`.includes("TransferProtocolType"));
  return needsProtocol ? await insert({ Image: image, TransferProtocolType: image.startsWith("https:") ? "HTTPS" : "HTTP" }) : reply;
}

async function driveOf({ client, machine, service: { media, quirks } }: MediaContext, signal?: AbortSignal): Promise<Drive> {
  const rank = (path: string): number => (quirks.preferredDrives?.test(idOf(path)) ? 0 : 1);
  for (const collection of media) {
    const paths = await members(client, collection, signal);
    for (const path of paths.toSorted((one, other) => rank(one) - rank(other))) {
      const body = await optional(client, signal).one(path);
      if (!takesCd(path, body)) continue;
      const actions = actionsOf(path, body);
      if (actions || quirks.mediaByPatch) return { path, actions, image: imageIn(body) };
    }
  }
  throw new UnsupportedError(machine, "virtual-media", "its BMC reports no virtual CD drive that accepts an image", {
    hint: "Many BMCs need a licence for it; use netboot: pxe instead",
  });
}

/**
 * The inserted image. Supermicro still reports the name of an ejected image (github.com/ansible-collections/community.general/pull/4839 and
 * 7470).
 */
function imageIn(drive: Fields): string | undefined {
  const inserted = at(drive, "Inserted");
  if (inserted === false || text(drive, "ConnectedVia") === "NotConnected") return undefined;
  return text(drive, "Image") ?? (inserted === true ? "an image without a name" : undefined);
}

/** AMI lists no media types, and calls its drive CD1. */
function takesCd(path: string, drive: Fields): boolean {
  const types = texts(drive, "MediaTypes");
  return types.length === 0 ? /^(CD|DVD)/i.test(idOf(path)) : types.includes("CD") || types.includes("DVD");
}

/**
 * A drive may list only the action that is possible now (Supermicro); the other has the path that DSP0266 prescribes. An empty drive without
 * InsertMedia is for the BMC's web interface (OpenBMC).
 */
function actionsOf(path: string, drive: Fields): Drive["actions"] {
  const listed = (name: string): string | undefined => pathOf(at(fields(drive, "Actions", `#VirtualMedia.${name}`), "target"));
  const target = (name: string): string => listed(name) ?? `${path.replace(/\/$/, "")}/Actions/VirtualMedia.${name}`;
  const isUsable = listed("InsertMedia") !== undefined || (listed("EjectMedia") !== undefined && imageIn(drive) !== undefined);
  return isUsable ? { insert: target("InsertMedia"), eject: target("EjectMedia") } : undefined;
}

const about = ({ machine }: MediaContext, effect: "none" | "unknown") => ({ target: machine, operation: "boot-once", effect }) as const;
