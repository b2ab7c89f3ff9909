import { at, text } from "#adapters/power/fields.ts";
import { type TranscribedKind, type Transcript, type TranscriptStep, transcriptFormat } from "#adapters/power/transcript.ts";
import { Secret } from "#adapters/values.ts";
import { LightsoutError, present } from "#events";
import { stringsIn } from "../../scrubber.ts";
import { version } from "../../version.ts";
import type { Recorded, TestedBmc } from "../recorder.ts";
import { amtAnonymiser } from "./amt.ts";
import { ipmiAnonymiser } from "./ipmi.ts";
import { createStandIns, type PrivateValues, type StandIns } from "./private-values.ts";
import type { Anonymiser } from "./protocol.ts";
import { redfishAnonymiser } from "./redfish.ts";

const anonymisers: Readonly<Record<TranscribedKind, Anonymiser>> = { redfish: redfishAnonymiser, ipmi: ipmiAnonymiser, amt: amtAnonymiser };

interface About extends Pick<Transcript, "source" | "simulator"> {
  readonly bmc: TestedBmc;
  /** What the configuration knows about the machine. */
  readonly known?: Partial<PrivateValues>;
}

/** Converts a recording to a transcript without private values. Searches the result for all that it knows, and throws if one is left. */
export function anonymise(recorded: Recorded, { bmc, known = {}, simulator, source }: About): Transcript {
  const anonymiser = anonymisers[bmc.kind];
  const identity = recorded.steps.find(({ check }) => check === "identity")?.expected;
  const own = { uuids: [text(identity, "uuid") ?? []].flat(), serials: [text(identity, "serial") ?? []].flat() };
  const standIns = createStandIns(merged(own, known, loginsOf(bmc), { secrets: recorded.secrets }, anonymiser.learn(recorded.traffic)));

  const convert = anonymiser.prepare(recorded.traffic, standIns);
  const traffic = recorded.traffic.flatMap(({ at: time, ...one }) => {
    const converted = convert(one);
    return converted ? { at: time, ...converted } : [];
  });
  const { serial, uuid, ...product } = anonymousIdentity(identity, standIns);
  const withIdentity = (step: TranscriptStep): TranscriptStep =>
    step.check === "identity" && identity ? { ...step, expected: present({ ...product, serial, uuid }) } : step;
  const system = bmc.kind === "redfish" && bmc.system !== undefined ? standIns.id(bmc.system) : undefined;
  const settings = present({ system, bootMode: bmc.kind === "ipmi" ? bmc.bootMode : undefined });

  const labels = stringsIn([product, serial, uuid, system]).map((one) => ({ text: one, isLabel: true }));
  for (const found of [...labels, ...anonymiser.textsIn(traffic)]) {
    const kind = standIns.find(found.text, found.isLabel);
    if (kind === undefined) continue;
    throw new LightsoutError("LO_TRANSCRIPT_PRIVATE", `a ${kind} could not be removed from the transcript`, {
      hint: "This is a bug in Lightsout; please report it with the BMC's model and firmware version",
    });
  }
  const head = { format: transcriptFormat, lightsout: version, source, protocol: bmc.kind, ...present({ simulator }) } as const;
  return { ...head, product, settings, steps: recorded.steps.map(withIdentity), power: recorded.power, traffic: withoutRepeats(traffic) };
}

/** Every act reads the system again. Without the repeats, a person has less to review. */
function withoutRepeats(traffic: Transcript["traffic"]): Transcript["traffic"] {
  const firsts = new Map<string, number>();
  return traffic.map(({ answer, ...one }) => {
    const json = JSON.stringify(answer ?? null);
    const sameAs = firsts.get(json);
    if (sameAs === undefined && json.length > 200) firsts.set(json, one.at);
    return { ...one, ...present(sameAs === undefined ? { answer } : { sameAs }) };
  });
}

function anonymousIdentity(identity: unknown, standIns: StandIns): Transcript["product"] & { serial?: string; uuid?: string } {
  const converted = (name: string, convert: (value: string) => string): string | undefined => {
    const value = text(identity, name);
    return value && convert(value);
  };
  return present({
    manufacturer: converted("manufacturer", standIns.label),
    model: converted("model", standIns.label),
    firmware: converted("firmware", standIns.label),
    serial: converted("serial", standIns.serial),
    uuid: converted("uuid", standIns.uuid),
  });
}

function loginsOf(bmc: TestedBmc): Partial<PrivateValues> {
  const secrets = [bmc.password, at(bmc, "kg"), at(bmc, "admin", "password")].flatMap((one) => (one instanceof Secret ? one.reveal() : []));
  return {
    secrets: [...secrets, `${bmc.user}:${bmc.password.reveal()}`],
    names: [bmc.address, bmc.user, text(bmc, "admin", "user") ?? ""],
  };
}

function merged(...parts: readonly Partial<PrivateValues>[]): PrivateValues {
  const all = (kind: keyof PrivateValues): string[] => [...new Set(parts.flatMap((part) => part[kind] ?? []))];
  return { secrets: all("secrets"), names: all("names"), serials: all("serials"), uuids: all("uuids"), macs: all("macs") };
}
