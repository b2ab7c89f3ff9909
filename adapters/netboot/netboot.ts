import { readdir, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import type { HttpBindings } from "@hono/node-server";
import { Hono } from "hono";
import { LightsoutError, messageOf, type RuntimeLog } from "#events";
import { type Assets, isAssetPath } from "./assets.ts";
import type { ClientCheck } from "./clients.ts";
import { createIdentifier, type Seen, withOtherSerials } from "./identify.ts";
import type { Arms, Bootable, CachedAsset, DiskBoot, Refusal } from "./port.ts";
import { autoexecScript, bootScript, diskScript, firstScript } from "./script.ts";
import { type RequestContext, sendFile } from "./send.ts";

/** What the boot server saw or did. Runs use it as evidence, never as a command. */
export interface NetbootNotice {
  readonly what: "script-armed" | "script-disk" | "kernel-sent" | "initramfs-sent" | "asset-missing" | "talos-started" | "refused";
  readonly machine?: string;
  readonly run?: string;
  /** Address of the client. */
  readonly peer: string;
  readonly detail: string;
}

export interface NetbootOptions {
  /** URL at which machines reach this server, such as `http://10.0.10.2:7481`. Plain HTTP: stock iPXE speaks no TLS on BIOS. */
  readonly url: string;
  /** The machines. Must return a new array when the inventory has changed. */
  readonly machines: () => readonly Bootable[];
  /** Every serial of a machine. Asked if it sends another one than the inventory has. Default: none. */
  readonly serialsOf?: (machine: string) => Promise<readonly string[]>;
  readonly arms: Arms;
  /** Also fetches files that an armed machine requests and this worker does not have: another worker may have prepared the boot. */
  readonly assets: Pick<Assets, "find" | "ensure">;
  /** Whether a path is an image that a machine boots as virtual media. A missing image is fetched too. Default: no path is an image. */
  readonly isImage?: (path: string) => boolean;
  /** Checks whether a client is the machine that it claims to be. Default: every client is trusted. */
  readonly check?: ClientCheck;
  /** How iPXE hands over to a machine's disk; default `auto` for all. */
  readonly diskBoot?: (machine: string) => DiskBoot;
  /** A folder with iPXE's own programs (`*.efi`), for UEFI HTTP boot. */
  readonly programs?: string;
  /** Called for a client that matches no machine. It boots from its disk. */
  readonly onUnknown?: (seen: Seen, address: string) => void;
  readonly onNotice?: (notice: NetbootNotice) => void;
  readonly log?: Pick<RuntimeLog, "note">;
}

/** A handler for `serveHttp`. It needs node:http, because files are written directly to the response and not through web streams. */
export interface BootServer {
  fetch(request: Request, env?: unknown): Response | Promise<Response>;
}

/**
 * The configuration that a netbooted Talos gets. It only repeats a default (Talos 1.9 and newer), but it is a complete document, so Talos
 * stops requesting its configuration. It contains no machine configuration (`version: v1alpha1`), so Talos waits in maintenance, where our
 * run sends the rest.
 */
const waitInMaintenance = "apiVersion: v1alpha1\nkind: NetworkDefaultActionConfig\ningress: accept\n";

/**
 * The boot server: iPXE scripts at `/boot.ipxe` and `/ipxe`, an arm's kernel and initramfs at `/boot/<token>/`, the first configuration of
 * a started Talos at `/config/<token>`, cached assets at `/assets/`, and iPXE's programs with their first script at `/efi/`. It serves no
 * secrets. Script requests always get a 200: in doubt and after a failure, the script boots the disk. Throws `LO_NETBOOT_URL` for a `url`
 * that cannot be written into a script.
 */
export function createNetboot(options: NetbootOptions): BootServer {
  const { arms, assets, log } = options;
  const url = baseOf(options.url);
  const identify = withOtherSerials(createIdentifier(options.machines), options.serialsOf);
  const diskBootOf = (machine: string) => options.diskBoot?.(machine) ?? "auto";
  const notice = (what: NetbootNotice["what"], c: RequestContext, detail: string, about: { machine?: string; run?: string } = {}) =>
    options.onNotice?.({ what, ...about, peer: peerOf(c), detail });
  const app = new Hono<{ Bindings: HttpBindings }>();

  const check: ClientCheck = options.check ?? (async () => undefined);
  const refused = (c: RequestContext, { first, machine, run, why }: Refusal) => {
    if (first) notice("refused", c, why, { machine, run });
  };

  /** Returns a file from the cache. A missing file is fetched once, however many machines request it. */
  const fetched = (c: RequestContext, path: string, about: { machine?: string; run?: string } = {}): Promise<CachedAsset | undefined> =>
    assets.ensure(path).catch((error: unknown) => {
      notice("asset-missing", c, messageOf(error), about);
      return undefined;
    });

  async function decide(c: RequestContext): Promise<string> {
    const found = await identify(seenIn(c));
    if (!found.machine) {
      notice("script-disk", c, found.why);
      options.onUnknown?.(seenIn(c), peerOf(c));
      return diskScript("auto", "not a machine of the inventory, booting the disk");
    }
    const { machine, macAlone } = found;
    const { name } = machine;
    const peer = peerOf(c);
    const offer = await arms.script(name, peer, async () =>
      macAlone ? `it sent a MAC of ${name}, but neither its uuid nor its serial` : check(machine, peer),
    );
    if (offer && "why" in offer) refused(c, offer);
    if (!offer || "why" in offer) {
      notice("script-disk", c, offer ? "refused" : "not armed", { machine: name });
      return diskScript(diskBootOf(name), `network boot is not enabled for ${name}, booting from disk`);
    }
    notice("script-armed", c, offer.arm.wiping ? "to wipe" : "to install", { machine: name, run: offer.arm.run });
    return bootScript(url, offer, diskBootOf(name));
  }

  app.get("/boot.ipxe", (c) => c.text(firstScript(url)));
  app.get("/ipxe", async (c) =>
    c.text(
      await decide(c).catch((error: unknown) => {
        log?.note("error", `netboot: a machine boots from its disk, because an error occurred: ${messageOf(error)}`);
        notice("script-disk", c, "an error occurred");
        return diskScript("auto", "the boot server failed, booting the disk");
      }),
    ),
  );

  app.get("/boot/:token/:file", async (c) => {
    const { token, file } = c.req.param();
    const arm = isToken(token) ? await arms.open(token) : undefined;
    const path = [arm?.profile.kernel, arm?.profile.initramfs].find((one) => one !== undefined && basename(one) === file);
    if (!arm || path === undefined) return notFound(c);
    const asset = await fetched(c, path, { machine: arm.machine, run: arm.run });
    if (!asset) return notFound(c);
    const stage = path === arm.profile.kernel ? "kernel-sent" : "initramfs-sent";
    return sendFile(c, asset, async () => {
      const { machine, run } = arm;
      await arms.sent(token, stage, `to ${peerOf(c)}`).catch((error: unknown) => {
        log?.note("error", `netboot: ${machine}: ${stage} could not be recorded: ${messageOf(error)}`);
      });
      notice(stage, c, asset.sha256, { machine, run });
    });
  });

  app.get("/config/:token", async (c) => {
    const { token } = c.req.param();
    // Only a GET shows that Talos runs. A HEAD records nothing.
    const answer = c.req.method === "GET" && isToken(token) ? await arms.started(token, peerOf(c)) : undefined;
    if (answer && "why" in answer) refused(c, answer);
    if (!answer || "why" in answer) return notFound(c);
    notice("talos-started", c, "waits for its configuration", { machine: answer.machine, run: answer.run });
    return c.body(waitInMaintenance, 200, { "content-type": "application/yaml", "cache-control": "no-store" });
  });

  app.get("/assets/*", async (c) => {
    const path = c.req.path.slice("/assets/".length);
    const cached = isAssetPath(path) ? await assets.find(path) : undefined;
    const asset = cached ?? (options.isImage?.(path) ? await fetched(c, path) : undefined);
    return asset ? sendFile(c, asset) : notFound(c);
  });

  app.get("/efi/autoexec.ipxe", (c) => c.text(autoexecScript(url)));
  app.get("/efi/:name", async (c) => {
    const { programs } = options;
    const name = c.req.param("name");
    // Serve only names that the folder lists, so that a request cannot reach other files.
    const has = programs !== undefined && name.endsWith(".efi") && (await readdir(programs).catch((): string[] => [])).includes(name);
    if (!has) return notFound(c);
    const file = join(programs, name);
    return sendFile(c, { file, bytes: (await stat(file)).size, type: "application/efi" });
  });

  app.notFound((c) => c.text("There is nothing here\n", 404));
  app.onError((error, c) => {
    // Do not log the path: it may contain a token.
    log?.note("error", `netboot: a request failed: ${error.message}`);
    return c.text("Try again\n", 503, { "retry-after": "5" });
  });
  return { fetch: (request, env) => app.fetch(request, env as HttpBindings) };
}

function seenIn(c: RequestContext): Seen {
  const all = (key: string) => (c.req.queries(key) ?? []).slice(0, 8).map((value) => value.slice(0, 200));
  return { uuids: all("uuid"), serials: all("serial"), macs: all("mac") };
}

function baseOf(url: string): string {
  const plain = url.replace(/\/+$/, "");
  if (/^https?:\/\/[A-Za-z0-9.:[\]-]+(\/[A-Za-z0-9._/-]+)?$/.test(plain) && URL.canParse(plain)) return plain;
  throw new LightsoutError("LO_NETBOOT_URL", `"${url}" cannot be the address of the boot server`, {
    hint: "Use a URL that the machines can reach, such as http://10.0.10.2:7481",
  });
}

const isToken = (text: string) => /^[A-Za-z0-9_-]{1,400}\.[A-Za-z0-9_-]{1,100}$/.test(text);
const peerOf = (c: RequestContext) => c.env?.incoming?.socket.remoteAddress?.replace(/^::ffff:/, "") ?? "unknown";
const notFound = (c: RequestContext) => c.text("There is nothing here\n", 404);
