import type { Host, HostAction } from "./host.ts";
import { type DeviceAnswer, type DeviceRequest, type HttpsDevice, type Listening, startHttpsDevice } from "./https-device.ts";

/** A simulated PiKVM. It has its own power supply, so it answers while its machines have no mains. */
export interface Pikvm extends HttpsDevice {
  /** The systems whose LED wire has come off. */
  readonly looseLeds: Set<string>;
  /** Fields that replace those of `/api/atx`. */
  readonly board: Record<string, unknown>;
  /** While `busy`, a button is still held, and orders are refused. */
  readonly faults: { busy: boolean };
}

const root = "/redfish/v1";
const link = (path: string) => ({ "@odata.id": `${root}${path}` });
const types = ["On", "ForceOff", "GracefulShutdown", "ForceRestart", "ForceOn", "PushPowerButton"];
const failed = (status: number, error: string): DeviceAnswer => ({ status, body: { ok: false, result: { error, error_msg: error } } });

/**
 * Starts the Redfish of kvmd (github.com/pikvm/kvmd, kvmd/apps/kvmd/api/redfish). It is silent while a host has the fault `bmcDead`.
 *
 * @param host on its own wires, as system `0`
 * @param ports the hosts on a PiKVM Switch, as `SwitchPort0` and so on
 * @param comet it is GL.iNet's Comet (github.com/gl-inet/glkvm), whose firmware has the state as a `word` or as a `flag`
 */
export async function createPikvm(
  options: Listening & { host?: Host; ports?: readonly Host[]; comet?: "word" | "flag"; user: string; password: string },
): Promise<Pikvm> {
  const systems = new Map<string, Host>([
    ...(options.host ? [["0", options.host] as const] : []),
    ...(options.ports ?? []).map((host, port) => [`SwitchPort${port}`, host] as const),
  ]);
  const looseLeds = new Set<string>();
  const [board, faults] = [{}, { busy: false }];
  const { comet } = options;
  const isLitAt = (id: string) => systems.has(id) && systems.get(id)?.reportedPower() !== "off" && !looseLeds.has(id);
  const atx = () => {
    const isLit = isLitAt("0");
    const power = comet === "flag" ? isLit : isLit ? "on" : "off";
    return { enabled: true, busy: faults.busy, leds: { power: isLit && !comet, hdd: false }, ...(comet && { power }), ...board };
  };
  const login = () => `Basic ${Buffer.from(`${options.user}:${options.password}`).toString("base64")}`;

  const ofSystem = (id: string, host: Host, action: string | undefined, { body, method }: DeviceRequest): DeviceAnswer => {
    const isLit = isLitAt(id);
    if (method === "PATCH") return { status: 204 };
    if (action === undefined) {
      const reset = { "ResetType@Redfish.AllowableValues": types, target: `${root}/Systems/${id}/Actions/ComputerSystem.Reset` };
      const Boot = { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: null };
      const about = { Id: id, HostName: id, PowerState: isLit && !comet ? "On" : "Off" };
      return { status: 200, body: { ...link(`/Systems/${id}`), ...about, Actions: { "#ComputerSystem.Reset": reset }, Boot } };
    }
    const type = (JSON.parse(body) as { ResetType?: string }).ResetType ?? "";
    if (!types.includes(type)) return failed(400, "Missing or invalid ResetType");
    if (faults.busy) return failed(409, "AtxIsBusyError");
    // It goes by the LED, and the machine's own state decides what a click does.
    const click: HostAction = host.power() === "off" ? "on" : "graceful-off";
    const whileLit: Record<string, HostAction> = { ForceOff: "force-off", GracefulShutdown: click, ForceRestart: "reset" };
    const pressed = type === "PushPowerButton" ? click : isLit ? whileLit[type] : type.endsWith("On") ? click : undefined;
    if (pressed) host.press(pressed, "pikvm");
    return { status: 204 };
  };

  const answer = (request: DeviceRequest): DeviceAnswer => {
    const { pathname: path } = request.url;
    if (path.endsWith("/")) return { status: 308, headers: { location: path.slice(0, -1) } };
    if (path === root) {
      const about = { Id: "RootService", Name: "Root Service", RedfishVersion: "1.6.0" };
      return { status: 200, body: { ...link(""), ...about, Systems: link("/Systems"), ...(!comet && { Managers: link("/Managers") }) } };
    }
    const [, kind, id, action] = /^\/redfish\/v1\/(Systems|Managers)(?:\/(\w+)(\/Actions\/ComputerSystem\.Reset)?)?$/.exec(path) ?? [];
    if (kind === undefined && path !== "/api/atx") return { status: 404 };
    const { authorization } = request.headers;
    if (authorization !== login()) return authorization === undefined ? failed(401, "UnauthorizedError") : failed(403, "ForbiddenError");
    if (kind === undefined) return { status: 200, body: { ok: true, result: atx() } };
    const members = kind === "Systems" ? [...systems.keys()] : ["BMC"];
    if (id === undefined) return { status: 200, body: { ...link(`/${kind}`), Members: members.map((one) => link(`/${kind}/${one}`)) } };
    if (kind === "Managers") return { status: 200, body: { ...link("/Managers/BMC"), VirtualMedia: link("/Managers/BMC/VirtualMedia") } };
    const host = systems.get(id);
    return host ? ofSystem(id, host, action, request) : failed(400, "Missing or invalid Server ID");
  };

  const isDead = () => [...systems.values()].some(({ faults }) => faults.bmcDead);
  return { ...(await startHttpsDevice(options, isDead, answer)), looseLeds, board, faults };
}
