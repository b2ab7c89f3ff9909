// The troubleshooting entries for the CLI, chat, the API, the dashboard and docs/troubleshooting/problems.md.

import { isProblemKind, type ProblemKind } from "../kinds.ts";
import { clusterHelp } from "./cluster.ts";
import { deviceHelp } from "./devices.ts";
import type { HelpByKind, ProblemHelp } from "./entry.ts";
import { instanceHelp } from "./instance.ts";
import { machineHelp } from "./machines.ts";
import { powerHelp } from "./power.ts";
import { runHelp } from "./runs.ts";
import { scalingHelp } from "./scaling.ts";

export { helpLines, type ProblemHelp } from "./entry.ts";

/** The entries under their headings. */
export const helpSections: Readonly<Record<string, HelpByKind>> = {
  "Machines that are down or unhealthy": machineHelp,
  "Waiting runs and unfinished work": runHelp,
  "BMCs, outlets and batteries": powerHelp,
  "Devices, checks and GPUs": deviceHelp,
  Scaling: scalingHelp,
  "The cluster and its control plane": clusterHelp,
  "Lightsout itself": instanceHelp,
};

/** The entry of every kind. A kind without one does not compile. */
export const problemHelp: Readonly<Record<ProblemKind, ProblemHelp>> = {
  ...machineHelp,
  ...runHelp,
  ...powerHelp,
  ...deviceHelp,
  ...scalingHelp,
  ...clusterHelp,
  ...instanceHelp,
};

/** The entry for a kind, or for a problem's id such as `etcd/no-space`. */
export function findProblemHelp(kindOrId: string): ProblemHelp | undefined {
  const [kind = ""] = kindOrId.toLowerCase().split("/", 1);
  return isProblemKind(kind) ? problemHelp[kind] : undefined;
}
