import type { Route } from "../route.ts";
import { attentionRoutes, questionRoutes } from "./attention.ts";
import { attestationRoutes } from "./attestation.ts";
import { baselineRoutes } from "./baseline.ts";
import { capacityRoutes } from "./capacity.ts";
import { configRoutes } from "./config.ts";
import { consoleRoutes } from "./console.ts";
import { deadRoutes, eventRoutes } from "./events.ts";
import { feedRoutes } from "./feed.ts";
import { freezeRoutes } from "./freeze.ts";
import { functionRoutes } from "./functions.ts";
import { gpuRoutes } from "./gpus.ts";
import { healthRoutes, openapiRoutes } from "./health.ts";
import { holdRoutes } from "./holds.ts";
import { identifyRoutes } from "./identify.ts";
import { machineRoutes } from "./machines.ts";
import { monitoringRoutes } from "./monitoring.ts";
import { netbootRoutes } from "./netboot.ts";
import { notifyRoutes } from "./notify.ts";
import { recoverRoutes } from "./recover.ts";
import { reloadRoutes } from "./reload.ts";
import { reportRoutes } from "./report.ts";
import { runRoutes } from "./runs.ts";
import { sessionRoutes } from "./session.ts";
import { snapshotRoutes } from "./snapshots.ts";
import { storeRoutes } from "./store.ts";
import { tokenRoutes } from "./tokens.ts";
import { transcriptRoutes } from "./transcripts.ts";
import { triggerRoutes } from "./triggers.ts";
import { shadowRoutes, trustRoutes } from "./trust.ts";

/** All routes of the API. */
export const routes: readonly Route[] = [
  ...eventRoutes,
  ...feedRoutes,
  ...triggerRoutes,
  ...runRoutes,
  ...functionRoutes,
  ...attentionRoutes,
  ...questionRoutes,
  ...notifyRoutes,
  ...machineRoutes,
  ...capacityRoutes,
  ...reportRoutes,
  ...gpuRoutes,
  ...baselineRoutes,
  ...recoverRoutes,
  ...identifyRoutes,
  ...consoleRoutes,
  ...transcriptRoutes,
  ...attestationRoutes,
  ...configRoutes,
  ...reloadRoutes,
  ...netbootRoutes,
  ...snapshotRoutes,
  ...holdRoutes,
  ...freezeRoutes,
  ...trustRoutes,
  ...tokenRoutes,
  ...sessionRoutes,
  ...shadowRoutes,
  ...deadRoutes,
  ...storeRoutes,
  ...healthRoutes,
  ...monitoringRoutes,
  ...openapiRoutes,
];
