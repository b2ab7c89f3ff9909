import type { Machine } from "#adapters/inventory/port.ts";
import { type Entry, encodeToken, type LedgerEntry, listed, powerRecord, type RuntimeContext } from "#events";
import type { Ports } from "../shared/define/define.ts";
import { fieldsOf } from "../shared/rules/journals.ts";
import { collected } from "./screen/question.ts";
import { actsToCome, type PlanSources } from "./screen/steps-to-come.ts";

type Sources = PlanSources & { readonly runtime: Pick<RuntimeContext, "picture">; readonly ports: Pick<Ports, "policy"> };

const offActs: readonly string[] = ["os-shutdown", "power-off", "force-off", "mains-off"];
const onActs: readonly string[] = ["mains-on", "power-on"];
const protocols: Readonly<Record<string, string>> = { redfish: "Redfish", ipmi: "IPMI", amt: "Intel AMT", proxmox: "Proxmox" };
const conjunction = new Intl.ListFormat("en-GB");

/** All power actions of a run as one phrase. */
function powerText(verbs: readonly string[], { bmc }: Machine, subject: string): string {
  const [off, on] = [offActs, onActs].map((acts) => verbs.some((verb) => acts.includes(verb)));
  const protocol = bmc && protocols[bmc.kind];
  const method = verbs.some((verb) => verb.startsWith("mains-")) ? " through its outlets" : protocol ? ` over ${protocol}` : "";
  if (!on && verbs.includes("os-shutdown")) return `shut ${subject} down`;
  return `${off && on ? `power-cycle ${subject}` : `power ${subject} ${on ? "on" : "off"}`}${method}`;
}

/** The pods that a recovery has found on its machine. */
function podsText(journal: readonly Entry[]): string {
  const { pods } = fieldsOf(collected(journal)?.result);
  return Array.isArray(pods) && pods.length > 0 ? listed(pods) : "its pods and volumes";
}

function sentenceOf(acts: ReturnType<typeof actsToCome>, machine: Machine, journal: readonly Entry[]): string {
  const verbs = acts.map(({ verb = "" }) => verb);
  const firstPower = verbs.findIndex((verb) => offActs.includes(verb) || onActs.includes(verb));
  const phrases = acts.flatMap(({ verb = "", what }, index) => {
    const subject = index === 0 ? machine.name : "it";
    if (index === firstPower) return powerText(verbs, machine, subject);
    // These are part of a power cycle, or follow from the cordon.
    if ([...offActs, ...onActs, "boot-once", "uncordon"].includes(verb)) return [];
    if (verb === "cordon" || verb === "drain") return `${verb} ${subject}`;
    const phrase = verb === "taint-out-of-service" ? what.replace("pods and volumes", podsText(journal)) : what;
    return phrase.replace(/^./, (first) => first.toLowerCase()).replace(", if needed", " if needed");
  });
  return conjunction.format(phrases);
}

/** Returns a function that describes what a run would do to its machine. It uses the same rules as the plan in the dashboard. */
export function createPlanActs(sources: Sources): NonNullable<RuntimeContext["planActs"]> {
  const { ports, runtime } = sources;
  return async (id, name, journal) => {
    const machine = ports.inventory.machine(name);
    const entry = (await runtime.picture.records<LedgerEntry>("ledger")).get(encodeToken(name))?.value ?? { machine: name };
    const power = await powerRecord.inPicture(runtime.picture, name);
    const acts = actsToCome(id, journal, { name, machine, entry, power, scale: ports.policy.scale.get(machine.pool) }, sources);
    return acts.length === 0 ? undefined : sentenceOf(acts, machine, journal);
  };
}
