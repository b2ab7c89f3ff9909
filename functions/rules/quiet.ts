import { componentUpgradeRequested, drillRequested, upgradeRequested } from "#events";

const patient: readonly string[] = [drillRequested.type, upgradeRequested.type, componentUpgradeRequested.type];

/** Whether the run of this event begins only outside quiet hours. */
export const keepsQuiet = ({ type, data }: { readonly type: string; readonly data?: unknown }): boolean =>
  patient.includes(type) && (data as { now?: boolean } | undefined)?.now !== true;
