import { readAbout } from "#adapters/power/amt/about.ts";
import { readOverride } from "#adapters/power/amt/boot.ts";
import { bodyOf, type Reader } from "#adapters/power/amt/link.ts";
import { readLog } from "#adapters/power/amt/log.ts";
import { loadMessages } from "#adapters/power/amt/messages.ts";
import { readBootReason, readIdentity, readPowerAndStandby } from "#adapters/power/amt/readings.ts";
import { DeviceError, systemClock } from "#events";
import { healthyAmt } from "#test/lab/amt-classes.ts";
import { createAmtService, readRequest } from "#test/lab/amt-service.ts";
import { createHost, type HostLogEntry } from "#test/lab/host.ts";
import { type Dice, mutateBytes } from "./mutate.ts";
import { pick } from "./sample.ts";

const log: readonly HostLogEntry[] = (["power-on", "os-up"] as const).map((what) => ({ at: 1_767_225_600_000, what, via: "amt" }));
const host = { ...createHost({ name: "m1", clock: systemClock }), log, boot: { target: "pxe", once: true, mode: "UEFI" } };
const service = createAmtService(host, systemClock, healthyAmt(), "Digest:0");

const strange = [
  "",
  "-1",
  "1e999",
  "NaN",
  "true",
  "__proto__",
  "constructor",
  "AAAA",
  "&lt;x&gt;",
  "<h:a>8</h:a>",
  "<![CDATA[2]]>",
  "x".repeat(5000),
];
/** No answer may make a reading go on for ever. */
const maxRequests = 60;

const readings: readonly ((reader: Reader) => Promise<unknown>)[] = [
  readBootReason,
  readOverride,
  (reader) => readLog(reader, 32),
  (reader) => readAbout(reader, "127.0.0.1"),
  async (reader) => {
    for (const uuid of (await readIdentity(reader)).uuids) if (!/^[0-9a-f-]{36}$/.test(uuid)) throw new Error(`${uuid} is no uuid`);
  },
];

/** The text with one value replaced, one element left out or doubled, or some bytes changed. */
function mutateXml(xml: string, dice: Dice): string {
  const elements = [...xml.matchAll(/(<[gh]:\w+>)[^<]*(<\/\w:\w+>)/g)];
  if (elements.length === 0 || dice(4) === 0) return mutateBytes(Buffer.from(xml), dice).toString();
  const { 0: whole, 1: open, 2: close, index } = pick(elements, dice);
  const instead = pick(["", whole + whole, ...strange.map((value) => `${open}${value}${close}`)], dice);
  return xml.slice(0, index) + instead + xml.slice(index + whole.length);
}

/** Runs one reading of a machine that is on, with half of AMT's answers mutated. Throws unless it ends with a result or a `DeviceError`. */
export async function fuzzAmt(dice: Dice): Promise<void> {
  const messages = await loadMessages();
  const answers: string[] = [];
  const read = async (operation: string, message: string) => {
    if (!messages.read(message) && !message.includes("<Body></Body>")) throw new Error(`the request ${message} is not XML`);
    const { body, status } = service(readRequest(message));
    const text = dice(2) === 0 ? body : mutateXml(body, dice);
    if (answers.push(text) > maxRequests) throw new Error("it does not end");
    return bodyOf({ status, reason: "", text, header: () => undefined }, messages, { target: "m1", operation }, "none");
  };
  const power = async (reader: Reader) => {
    const { state } = (await readPowerAndStandby(reader)).status;
    if (state === "off" && !answers.some((text) => /:PowerState>\s*(6|8|12|13)\s*</.test(text))) throw new Error("it reads as off");
  };
  try {
    await pick([power, ...readings], dice)({ machine: "m1", messages, read });
  } catch (error) {
    if (!(error instanceof DeviceError)) throw new Error(`after ${answers.join("\n")}: ${String(error)}`, { cause: error });
  }
}
