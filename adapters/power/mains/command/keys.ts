import { z } from "zod";
import { like, named, Refused, Secret, secret, text } from "../../../values.ts";
import type { Misfit } from "../../driver.ts";
import { device, direct, type OutletSettings } from "../driver.ts";

// Source: github.com/ClusterLabs/fence-agents, doc/FenceAgentAPI.md and lib/fencing.py.py.

const absolutePath = "an absolute path without arguments, such as /usr/sbin/fence_apc_snmp";

/** Agents whose `off` leaves the machine running, or that have no `status`. */
const noSwitches =
  /\/fence_(ack_manual|brocade|cisco_mds|compute|evacuate|heuristics_ping|ifmib|kdump|mpath|ovh|rcd_serial|sanbox2|sbd|scsi)$/;

function readProgram(given: string): string | Refused {
  if (!given.startsWith("/")) return new Refused("is not an absolute path", `Write ${absolutePath}`);
  return noSwitches.test(given) ? new Refused("cannot both switch and read power", "Use an agent for a PDU, a BMC or a hypervisor") : given;
}

// An agent switches every plug of a list.
const readPlug = (given: string): string | Refused =>
  given.includes(",") ? new Refused("names several plugs", "Write one entry under mains for each plug") : given;

export const keys = {
  ...device,
  address: device.address.optional(),
  user: direct.user,
  password: direct.password,
  program: text(absolutePath, like(/^\//, "/usr/sbin/fence_apc_snmp"), readProgram).describe(
    "For command: the absolute path of a fence agent, or of a script that speaks its protocol.",
  ),
  plug: text("the number or name of the plug", undefined, readPlug)
    .optional()
    .describe("For command: the number or name of the outlet or VM."),
  options: named(/^[A-Za-z][\w-]*$/, z.union([text("the option's value"), secret]), "Use only letters, digits, _ and -")
    .optional()
    .describe("For command: further options of the fence agent, as values or references to secrets."),
};

export type Settings = OutletSettings<typeof keys>;

/** One line of the program's input. */
export interface Parameter {
  /** Where it is set below `mains`, such as `user` or `options.lanplus`. */
  readonly key: string;
  /** Its name in the protocol. */
  readonly name: string;
  readonly value: string | Secret;
}

/** The protocol's names for our keys, each followed by its deprecated name. */
const protocolNames = {
  address: ["ip", "ipaddr"],
  port: ["ipport"],
  plug: ["plug", "port"],
  user: ["username", "login"],
  password: ["password", "passwd"],
} as const;
const ownKeys = Object.keys(protocolNames) as (keyof typeof protocolNames)[];

export function parametersOf(settings: Settings): Parameter[] {
  const own = ownKeys.flatMap((key) => {
    const value = settings[key];
    return value === undefined ? [] : { key, name: protocolNames[key][0], value: typeof value === "number" ? String(value) : value };
  });
  return [...own, ...Object.entries(settings.options ?? {}).map(([name, value]) => ({ key: `options.${name}`, name, value }))];
}

export const revealed = (value: Parameter["value"]): string => (value instanceof Secret ? value.reveal() : value);

/** Agents accept `-` for `_` in a name. */
export const normalName = (name: string): string => name.replaceAll("-", "_");

/** The options with which agents choose among the outlets at one address. Others, such as timeouts, do not make another outlet. */
const selectors: readonly string[] = ["managed", "namespace", "suborg", "switch", "systems_uri", "target", "uuid", "vmware_datacenter"];

/** The options that choose the outlet, such as `switch 2`. The first PDU of a chain is the default, so it is not named. */
export function selectorsOf({ options = {} }: Settings): string[] {
  const given = Object.entries(options).flatMap(([name, value]) =>
    selectors.includes(normalName(name)) && typeof value === "string" ? `${normalName(name)} ${value}` : [],
  );
  return given.filter((selector) => selector !== "switch 1").toSorted();
}

/** Whether the value is one of the words with which an agent's flag is turned off. */
export const isNegative = ({ key, value }: Parameter): boolean => key.startsWith("options.") && /^(0|no|off|false)$/i.test(revealed(value));

const reserved: ReadonlyMap<string, string> = new Map([
  ["action", "Lightsout chooses the action"],
  // Older agents read it as `action`.
  ["option", "Lightsout chooses the action"],
  ["retry_on", "the agent could send a command twice"],
  ["missing_as_off", "an unknown plug would count as off"],
  ["delay", "the agent would switch long after Lightsout's last check"],
  ["plug_separator", "the agent could switch several plugs"],
]);

const secretName = /(passwd|password|secret|secret_key|api_?key|token|community|_kg)$/;

function refuseOption({ name, value }: Parameter): Omit<Misfit, "key"> | undefined {
  const normal = normalName(name).toLowerCase();
  const why = reserved.get(normal);
  if (why !== undefined) return { message: `The option ${name} is not allowed: ${why}`, fix: "Remove it" };
  const own = ownKeys.find((key) => protocolNames[key].some((one) => one === normal));
  if (own !== undefined) return { message: `The option ${name} has its own key`, fix: `Set mains.${own} instead` };
  if (value instanceof Secret || !secretName.test(normal)) return undefined;
  return { message: "A secret is stored directly in this file", fix: `Write \${env:NAME} or \${file:path} and put the secret there` };
}

/** The value is never quoted, because it may be a secret. */
function refuseValue({ value }: Parameter): Omit<Misfit, "key"> | undefined {
  const given = revealed(value);
  if (/[\p{Cc}\p{Zl}\p{Zp}]/u.test(given))
    return { message: "The value contains a line break or another control character", fix: "Use a value that fits on one line" };
  if (given === given.trim() && !/^".*"$/.test(given)) return undefined;
  return { message: "The value has spaces or quotes around it, which a fence agent drops", fix: "Use a value without them" };
}

/** Finds what an agent would read differently than it is written, or what would make it unsafe. */
export const misfits = (settings: Settings): Misfit[] =>
  parametersOf(settings).flatMap((parameter) => {
    const refusal = (parameter.key.startsWith("options.") ? refuseOption(parameter) : undefined) ?? refuseValue(parameter);
    return refusal ? { key: parameter.key, ...refusal } : [];
  });
