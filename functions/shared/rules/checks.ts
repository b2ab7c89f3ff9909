import type { Check, CheckOccasion } from "#adapters/checks/port.ts";
import { DeviceError, explain, LightsoutError } from "#events";

/** The checks for an occasion. `lightsout check` runs all. */
export const dueAt = (when: CheckOccasion | "order", checks: readonly Check[] = []): Check[] =>
  checks.filter((check) => when === "order" || check.when.includes(when));

/** Describes why a check's Job could not be created or started. Rethrows an error that may be temporary. */
export function whyNotCreated(error: unknown): string {
  if (error instanceof DeviceError ? error.code !== "LO_CLUSTER_REFUSED" : !(error instanceof LightsoutError)) throw error;
  return `its Job cannot ${error instanceof DeviceError ? "be created" : "start"}: ${explain(error)}`;
}
