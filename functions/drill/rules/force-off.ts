import type { Machine } from "#adapters/inventory/port.ts";
import { listed, runOfSource } from "#events";
import type { ForceOffWish } from "../../rules/drill.ts";
import { isCutByOutlets } from "../../rules/mains.ts";
import { cannotBeCut } from "../../rules/ways.ts";

/** The Nodes that hold replicated storage, each with its reason; or why no Node can be called safe. */
export type StorageNodes = ReadonlyMap<string, string> | string;

const unlessDemanded = (risk: string): string => `${risk} (add --force-off to test it anyway)`;

/** Why a drill whose approver was not prompted does not force its machine off. */
export const notPrompted: string = unlessDemanded("it was approved without a prompt, with --yes or through the API");

/** Why a drill does not force off a machine that runs these pods again after its graceful cycle; `undefined` if there are none. */
export const whyPodsForbid = (pods: readonly string[]): string | undefined =>
  pods.length > 0 ? unlessDemanded(`the drain left ${listed(pods)}`) : undefined;

/** Why a drill does not force this machine off although that was requested; `undefined` if it does. */
export function whyNotForced(machine: Machine, wish: ForceOffWish, storage: StorageNodes): string | undefined {
  if (cannotBeCut(machine)) return "Wake-on-LAN cannot cut its power";
  const risk = wish === true ? undefined : riskOf(machine, storage);
  return risk && unlessDemanded(risk);
}

function riskOf({ carriesLightsout, node, role }: Machine, storage: StorageNodes): string | undefined {
  if (role === "control-plane") return "it is a control plane";
  if (carriesLightsout) return "it runs Lightsout";
  return typeof storage === "string" ? storage : storage.get(node);
}

/** Whether an approval covers the forced power-off. One without a prompt may come from a script that is older than the question. */
export const coversForceOff = (wish: ForceOffWish, { unprompted }: { readonly unprompted?: true | undefined }): boolean =>
  wish === true || !unprompted;

/** The condition that a question adds to its forced power-off. */
export const unlessPodsStay = (wish: ForceOffWish): string => (wish === true ? "" : ", unless the drain leaves pods on it");

/** What the question of a drill says about the forced power-off. `whyNot` is `null` if there is one. */
export function forceOffText(machine: Machine, wish: ForceOffWish, whyNot: string | null): string {
  if (whyNot !== null) return `The forced power-off is not tested, because ${whyNot}.`;
  const way = isCutByOutlets(machine) ? "at its outlets" : "through its BMC";
  return `It is then forced off once ${way}, without a shutdown, as in a recovery${unlessPodsStay(wish)}. To skip that, decline and use --no-force-off.`;
}

/** A run that sends a drill must ask for the forced power-off, because its own approval may be from a release that had none. */
export const forceOffWish = (
  { data, source }: { readonly source: string; readonly data: { readonly forceOff?: ForceOffWish | false | undefined } },
  site: string,
): ForceOffWish | false => data.forceOff ?? (runOfSource(site, source) === undefined && "if-safe");
