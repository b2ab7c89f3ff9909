import { excerpt } from "#events";
import { type Fields, numeric, text, timeOf } from "../fields.ts";
import { meaningOf } from "../ipmi/commands/sel-events.ts";
import type { LogEntry } from "../port.ts";

type Said = Pick<LogEntry, "message" | "power" | "opened">;

/** Converts a Redfish `LogEntry`. */
export function entryOf(entry: Fields): LogEntry {
  const severity = text(entry, "Severity")?.toLowerCase();
  const time = timeOf(entry, "Created") ?? timeOf(entry, "EventTimestamp");
  const { message, power, opened } = fromSensor(entry) ?? fromWords(entry);
  return {
    ...(time !== undefined && { at: new Date(time).toISOString() }),
    severity: severity === "ok" || severity === "warning" || severity === "critical" ? severity : "unknown",
    message: excerpt(message, 500),
    ...(power && { power }),
    ...(opened && { opened }),
  };
}

/** IPMI's numbers for the values of SensorType whose events tell of power or of the case (IPMI 2.0 table 42-3). */
const sensorTypes: ReadonlyMap<string, number> = new Map([
  ["Physical Chassis Security", 5],
  ["Physical Security", 5],
  ["Processor", 7],
  ["Power Supply / Converter", 8],
  ["Power Supply", 8],
  ["PowerUnit", 9],
  ["Power Unit", 9],
  ["Memory", 12],
  ["Event Logging Disabled", 16],
  ["Critical Interrupt", 19],
  ["Button/Switch", 20],
  ["SystemBoot/Restart", 29],
  ["OS Stop/Shutdown", 32],
  ["System ACPI PowerState", 34],
  ["System ACPI Power State", 34],
  ["Watchdog", 35],
]);

/** An entry of the SEL whose message has no words: its three bytes of event data, the name of a registry, or a dump of its fields. */
function fromSensor(entry: Fields): Said | undefined {
  const [message = "", id = "", type, code] = ["Message", "MessageId", "SensorType", "EntryCode"].map((name) => text(entry, name));
  const hasWords = !/^(0x[0-9a-f]+|\w+(\.\d+)+|)$/i.test(message) && !message.startsWith("Event_Data_");
  const number = numeric(entry, "SensorNumber");
  if (hasWords || (type === undefined && number === undefined)) return undefined;
  const data = [message, id].find((one) => /^0x[0-9a-f]{6}$/i.test(one));
  const sensorType = sensorTypes.get(type ?? "");
  const deasserted = /^de-?assert/i.test(code ?? "");
  // Any other EntryCode is an event of a generic type, whose offsets mean something else.
  const isSpecific = data !== undefined && sensorType !== undefined && (deasserted || code === "Assert");
  const known = isSpecific ? meaningOf({ sensorType, deasserted, offset: Number.parseInt(data.charAt(3), 16) }) : undefined;
  const sensor = `${type ?? "Vendor's"} sensor${number === undefined ? "" : ` ${number}`}`;
  if (known) return { ...known, message: `${sensor}: ${known.message}` };
  const edge = deasserted ? "deasserted" : code === "Assert" ? "asserted" : code;
  const detail = data ?? (/[a-z] [a-z]/i.test(id) ? id : undefined);
  return fromWords({ EntryCode: code, Message: `${sensor}: ${edge ?? "an event"}${detail === undefined ? "" : ` (${detail})`}` });
}

/** What the end of a condition means, where it means anything: the deassertion of "AC lost" is the return of mains. */
const whenOver: Partial<Record<NonNullable<LogEntry["power"]>, LogEntry["power"]>> = {
  "ac-lost": "ac-restored",
  "turned-off": "turned-on",
};

function fromWords(entry: Fields): Said {
  const [id = "", said, code = ""] = ["MessageId", "Message", "EntryCode"].map((name) => text(entry, name));
  // Without a message, the key in the id has the words: ServerPoweredOn.
  const message = said ?? /\.([A-Z][a-z]\w*)$/.exec(id.slice(-200))?.[1]?.replace(/(?<=[a-z])(?=[A-Z])/g, " ") ?? id;
  const meant = powerMeaning(`${id} ${message}`);
  const power = meant && /de-?assert/i.test(`${code} ${message}`) ? whenOver[meant] : meant;
  return { message, ...(power && { power }), ...(saysOpened(`${id} ${message} ${code}`) && { opened: true }) };
}

/** Whether an entry says that the chassis was opened, and not that it was closed, or that its sensor was reset or installed. */
function saysOpened(words: string): boolean {
  if (/(cover|hood) is (currently )?not installed/i.test(words)) return true;
  const isAbout = /intru(sion|der)|(chassis|cover|hood) (is |was |has been )?(open|removed)/i.test(words);
  return (
    isAbout &&
    !/de-?assert|closed|cleared|reset|\bnormal|re-?armed|(en|dis)abled|(installed|replaced)\b|hardware (is |was )?removed/i.test(words)
  );
}

const mains = String.raw`\b(ac|a/c|mains|utility)[ _-]?(power)?[ _-]?(was |is |has been )?`;
const mainsLost = new RegExp(`${mains}(lost|loss|fail|removed)|power loss`, "i");
const mainsBack = new RegExp(
  String.raw`${mains}(restor|return|appl|recover|on\b)|power restored to |recover\w* from (\w+ ){0,2}power loss`,
  "i",
);
/** A BMC runs on standby power, so what its own start calls a power-on is the return of mains. */
const bmcGotPower = /\b(BMC|iLO|iDRAC|management controller)\b.{0,40}\b(reset|rebooted)\b.{0,40}\b(due to|by|reason:) (power[ -]?on|ac)\b/i;
const newState =
  /(power ?(state|status)(\b.{0,200} to( type| state)?|:| is)|(host|system|server|chassis)( dc)? power is)( now)? ['"`]?(?<state>on|off)\b/i;
const onePart = /\b(drive|slot|fan|gpu|nic|adapter|port)\b/i;
/** Words that only date something else, as "prior to this power on" does, or that name a setting or a test. */
const noEvent =
  /(prior to|before|after|since|during|until|at|while) (\w+ ){0,2}power( is)?[ -]?(on|off)|power[ -]?on (self|delay|password|hours|mode|policy|time)/gi;

/**
 * What a message says about the machine's power, or `undefined`. If one power supply loses its input, this does not count as lost power:
 * the machine may run on the other supply.
 */
export function powerMeaning(words: string): LogEntry["power"] {
  const message = words.replace(noEvent, "");
  if (/power ?(push ?)?button(?!.{0,40}(en|dis)abled)/i.test(message)) return "button";
  if (/suppl|psu|\bps ?\d|redundan|\binput\b|loss protection/i.test(message)) return undefined;
  if (mainsBack.test(message) || bmcGotPower.test(message)) return "ac-restored";
  if (mainsLost.test(message)) return "ac-lost";
  // Settings, lights and single parts are switched too, and a request can fail.
  if (/\b(fail|unable|cannot|denied|led\b|light\b|setting|policy|will\b|(en|dis)abled)/i.test(message) || onePart.test(message))
    return undefined;
  const changed = newState.exec(message)?.groups?.state?.toLowerCase();
  if (changed === "off" || /(turn|power|switch(?=ed))(ed|ing)?[ -]?(off|down)|DCPowerOff|server power removed|soft[ -]?off/i.test(message))
    return "turned-off";
  if (
    changed === "on" ||
    /(turn|power|switch(?=ed))(ed|ing)?[ -]?(on|up)\b|DCPowerOn\b|\bS0(\/G0)?\W+working|server power restored|power cycled/i.test(message)
  )
    return "turned-on";
  return undefined;
}
