import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { isObject } from "#events";
import type { Host } from "./host.ts";
import { type DeviceAnswer, type DeviceRequest, type HttpsDevice, startHttpsDevice } from "./https-device.ts";

type Body = Record<string, unknown>;

/** What a BMC has answered to reads, by path: without a last slash, and with the query of a further page. */
export interface Recording {
  readonly resources: Record<string, Body>;
}

/** Reads a recording, gzipped or not. */
export function readRecording(file: string): Recording {
  const bytes = readFileSync(file);
  return JSON.parse((file.endsWith(".gz") ? gunzipSync(bytes) : bytes).toString()) as Recording;
}

/** A recording that is served over HTTPS on loopback. */
export interface Replay extends HttpsDevice {
  /** Its own copy, which a test may change. */
  readonly resources: Record<string, Body>;
  /** The ResetType of every reset that it has accepted. */
  readonly resets: string[];
  /** Lets this machine do what the system at `path` is told, and report its power there. */
  wire(path: string, host: Host): void;
  /** Asked for every request; `undefined` lets it through. */
  intercept: ((request: DeviceRequest) => DeviceAnswer | undefined) | undefined;
}

export const replayLogin = { user: "lightsout", password: "replay-secret" } as const;

const plain = (path: string): string => decodeURIComponent(path).replace(/\/+(\?|$)/, "$1");
const at = (value: unknown, ...names: readonly string[]): unknown =>
  names.reduce((here, name) => (isObject(here) ? here[name] : undefined), value);

/** An error as DSP0266 9.6 has it. */
export const problem = (status: number, key: string, headers: Readonly<Record<string, string>> = {}): DeviceAnswer => ({
  status,
  headers,
  body: { error: { code: "Base.1.8.GeneralError", "@Message.ExtendedInfo": [{ MessageId: `Base.1.8.${key}` }] } },
});

/** Why a PATCH is refused: it may set only the properties that the resource shows, to the values that it lists. */
function refusalOf(resource: unknown, patch: Body): string | undefined {
  for (const [name, value] of Object.entries(patch)) {
    if (!isObject(resource) || !Object.hasOwn(resource, name)) return "PropertyUnknown";
    const allowed = resource[`${name}@Redfish.AllowableValues`];
    if (Array.isArray(allowed) && !allowed.includes(value)) return "PropertyValueNotInList";
    const inner = isObject(value) ? refusalOf(resource[name], value) : undefined;
    if (inner) return inner;
  }
  return undefined;
}

function merge(resource: Body, patch: Body): void {
  for (const [name, value] of Object.entries(patch)) {
    if (isObject(value)) merge(resource[name] as Body, value);
    else resource[name] = value;
  }
}

function setMedia(drive: Body, Image: unknown): DeviceAnswer {
  Object.assign(drive, { Image, Inserted: Image !== null, ConnectedVia: Image === null ? "NotConnected" : "URI" });
  return { status: 204 };
}

function insertMedia(drive: Body, image: unknown): DeviceAnswer {
  if (!at(drive, "Actions", "#VirtualMedia.InsertMedia")) return problem(400, "ActionNotSupported");
  return drive.Inserted === true ? problem(400, "ResourceInUse") : setMedia(drive, image);
}

/**
 * Serves a recording. It has no writes, so logins, resets, virtual media and PATCH are answered as DSP0266 says. Everything but the power state stays as it
 * was recorded.
 */
export async function startReplay(recording: Recording): Promise<Replay> {
  const resources = structuredClone(recording.resources);
  const hosts = new Map<Body, Host>();
  const tokens = new Set<unknown>();
  const resets: string[] = [];
  const linked = (reference: unknown): Body | undefined => resources[plain(String(at(reference, "@odata.id") ?? reference))];

  const reset = (system: Body, action: unknown, type: string): DeviceAnswer => {
    const parameters = at(linked(at(action, "@Redfish.ActionInfo")), "Parameters");
    const info = Array.isArray(parameters) ? parameters.find((one) => at(one, "Name") === "ResetType") : undefined;
    const allowed = at(action, "ResetType@Redfish.AllowableValues") ?? at(info, "AllowableValues");
    if (Array.isArray(allowed) && !allowed.includes(type)) return problem(400, "ActionParameterValueNotInList");
    resets.push(type);
    const press = type === "ForceOff" ? "force-off" : /Off|Shutdown/.test(type) ? "graceful-off" : /Restart/.test(type) ? "reset" : "on";
    system.PowerState = press.endsWith("off") ? "Off" : "On";
    hosts.get(system)?.press(press, "redfish");
    return { status: 204 };
  };

  const answer = ({ body, headers, method, url }: DeviceRequest): DeviceAnswer => {
    const path = plain(url.pathname + url.search);
    const sent = (body === "" ? {} : JSON.parse(body)) as Body;
    if (method === "POST" && /\/Sessions$/.test(path)) {
      if (sent.Password !== replayLogin.password) return problem(401, "NoValidSession");
      const token = randomUUID();
      tokens.add(token);
      return { status: 201, body: {}, headers: { "x-auth-token": token, location: `${path}/${tokens.size}` } };
    }
    const isIn = tokens.has(headers["x-auth-token"]) || headers.authorization === `Basic ${btoa(Object.values(replayLogin).join(":"))}`;
    if (path !== "/redfish/v1" && !isIn) return problem(401, "NoValidSession");
    if (method === "DELETE" && path.includes("/Sessions/")) return { status: tokens.delete(headers["x-auth-token"]) ? 204 : 404 };
    for (const system of method === "POST" ? Object.values(resources) : []) {
      const action = at(system, "Actions", "#ComputerSystem.Reset");
      if (plain(String(at(action, "target"))) === path) return reset(system, action, String(sent.ResetType));
    }
    const [, drivePath = "", verb] = /^(.+)\/Actions\/VirtualMedia\.(Insert|Eject)Media$/.exec(path) ?? [];
    const drive = resources[drivePath];
    if (method === "POST" && drive) return verb === "Insert" ? insertMedia(drive, sent.Image) : setMedia(drive, null);
    const found = resources[path] ?? (url.search.includes("expand") ? resources[plain(url.pathname)] : undefined);
    if (!found) return problem(404, "ResourceMissingAtURI");
    const host = hosts.get(found);
    if (host) found.PowerState = { on: "On", off: "Off", "powering-on": "PoweringOn", "powering-off": "PoweringOff" }[host.reportedPower()];
    const etag = found["@odata.etag"];
    if (method === "GET") return { status: found.error ? 404 : 200, body: found, headers: typeof etag === "string" ? { etag } : {} };
    if (method !== "PATCH") return problem(405, "OperationNotAllowed");
    if (etag !== undefined && ![undefined, "*", etag].includes(headers["if-match"])) return problem(412, "PreconditionFailed");
    const refusal = refusalOf(found, sent);
    if (refusal) return problem(400, refusal);
    merge(found, sent);
    if ("Image" in sent) setMedia(found, sent.Image);
    if (etag !== undefined) found["@odata.etag"] = `W/"${randomUUID()}"`;
    return { status: 204 };
  };

  const device = await startHttpsDevice(
    {},
    () => false,
    (request) => replay.intercept?.(request) ?? answer(request),
  );
  const replay: Replay = {
    ...device,
    resources,
    resets,
    wire: (path, host) => void hosts.set(resources[plain(path)] ?? {}, host),
    intercept: undefined,
  };
  return replay;
}
