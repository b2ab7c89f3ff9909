import { controlPlaneFailures, workerFailures } from "./failures.ts";
import { lossGoals, speedGoals, supplyGoals } from "./goals.ts";
import { hostFailures, hostGoals } from "./hypervisors.ts";
import { jobs } from "./jobs.ts";
import { jobsWithLonghorn, jobsWithRook } from "./planned-jobs.ts";
import type { Table } from "./table.ts";

export const tables: readonly Table[] = [
  workerFailures,
  controlPlaneFailures,
  hostFailures,
  jobs,
  jobsWithRook,
  jobsWithLonghorn,
  speedGoals,
  lossGoals,
  supplyGoals,
  hostGoals,
];
