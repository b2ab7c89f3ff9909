import { type Clock, DeviceError, type Permit, UnsupportedError } from "#events";
import { at, type Fields, fields, pathOf, text, texts } from "../fields.ts";
import type { BootTarget } from "../port.ts";
import type { Client } from "./client.ts";
import { members } from "./collection.ts";
import type { Service } from "./discovery.ts";
import { etagOf, patch } from "./etag.ts";
import { optional } from "./optional.ts";
import { follow, readBack } from "./outcome.ts";
import { accepted, notesOf, type Reply } from "./reply.ts";

/** One act in one session, with the system as it was just read. */
export interface Writing {
  readonly machine: string;
  readonly clock: Clock;
  readonly permit: Permit;
  readonly client: Client;
  readonly service: Service;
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
  const drive = await driveOf(writing);
  if (target === "none" ? drive.image !== uri : drive.image === uri) return [];
  if (target === "none") return [await change(writing, drive, undefined, `ejected ${uri}`)];
  if (drive.image === undefined) return [await change(writing, drive, uri, `inserted ${uri}`)];
  throw new DeviceError("LO_BMC_REFUSED", about(writing, "none"), `its virtual drive already holds ${drive.image}`, {
    hint: "Somebody may be installing by hand; if not, eject it in the BMC's web interface",
  });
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

async function driveOf({ client, machine, permit, service }: Writing): Promise<Drive> {
  for (const collection of service.media) {
    for (const path of await members(client, collection, permit.signal)) {
      const body = await optional(client, permit.signal).one(path);
      if (!texts(body, "MediaTypes").some((type) => type === "CD" || type === "DVD")) continue;
      const [insert, eject] = [actionOf(body, "#VirtualMedia.InsertMedia"), actionOf(body, "#VirtualMedia.EjectMedia")];
      const actions = insert !== undefined && eject !== undefined ? { insert, eject } : undefined;
      if (actions || service.quirks.mediaByPatch) return { path, actions, image: imageIn(body) };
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

const actionOf = (body: Fields, name: string) => pathOf(at(fields(body, "Actions", name), "target"));
const about = ({ machine }: Writing, effect: "none" | "unknown") => ({ target: machine, operation: "boot-once", effect }) as const;
