import type { Machine } from "#adapters/inventory/port.ts";
import { listed, runOfSource } from "#events";
import type { ForceOffWish } from "../../../shared/rules/drill.ts";
import { isCutByOutlets } from "../../../shared/rules/mains.ts";
import { cannotBeCut } from "../../../shared/rules/ways.ts";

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

/**
 * Whether an approval covers the forced power-off. An approval without a prompt may come from a script that was written before drills
 * forced machines off, so it counts only if the force-off was requested explicitly.
 */
export const coversForceOff = (wish: ForceOffWish, { unprompted }: { readonly unprompted?: true | undefined }): boolean =>
  wish === true || !unprompted;

/** The condition that an approval request adds to its sentence about the forced power-off. */
export const unlessPodsStay = (wish: ForceOffWish): string => (wish === true ? "" : ", unless the drain leaves pods on it");

/** The sentence about the forced power-off in a drill's approval request. `whyNot` is `null` if the machine will be forced off. */
export function forceOffText(machine: Machine, wish: ForceOffWish, whyNot: string | null): string {
  if (whyNot !== null) return `The forced power-off is not tested, because ${whyNot}.`;
  const way = isCutByOutlets(machine) ? "at its outlets" : "through its BMC";
  return `It is then forced off once ${way}, without a shutdown, as in a recovery${unlessPodsStay(wish)}. To skip that, decline and use --no-force-off.`;
}

/**
 * Whether a drill request includes the forced power-off. The default is `if-safe`, but a run that requests a drill must ask for it
 * explicitly, because that run may have been approved under a release whose drills did not force machines off.
 */
export const forceOffWish = (
  { data, source }: { readonly source: string; readonly data: { readonly forceOff?: ForceOffWish | false | undefined } },
  site: string,
): ForceOffWish | false => data.forceOff ?? (runOfSource(site, source) === undefined && "if-safe");
