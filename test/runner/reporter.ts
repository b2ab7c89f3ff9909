import { appendFileSync } from "node:fs";
import type { Reporter, TestCase, TestModule } from "vitest/node";
import type { Part } from "./times.ts";

export interface PartReport {
  readonly seconds: number;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** One line of the report. */
export interface FileReport extends Readonly<Record<Part, PartReport>> {
  readonly file: string;
  /** The time of its tests and hooks. */
  readonly seconds: number;
  /** The time of its imports. It is not recorded, because the first file in each process loads Lightsout for all others. */
  readonly loadSeconds: number;
}

const hasRun = (test: TestCase): boolean => test.result().state === "passed" || test.result().state === "failed";

function reportPart(own: readonly TestCase[], others: readonly TestCase[], fileSeconds: number): PartReport {
  const count = (state: string) => own.filter((test) => test.result().state === state).length;
  const sumSeconds = own.reduce((sum, test) => sum + (test.diagnostic()?.duration ?? 0), 0) / 1000;
  // The sum lacks the hooks, and counts concurrent tests twice. Use it only to tell two parts apart.
  const seconds = own.some(hasRun) && !others.some(hasRun) ? fileSeconds : Math.min(sumSeconds, fileSeconds);
  return { seconds, passed: count("passed"), failed: count("failed"), skipped: own.length - own.filter(hasRun).length };
}

/** Appends a line of JSON to the file in `TEST_REPORT` whenever a test file ends, so that an interrupted run leaves its times. */
export default class FileReporter implements Reporter {
  onTestModuleEnd(module: TestModule): void {
    const { collectDuration, duration } = module.diagnostic();
    const seconds = duration / 1000;
    const { peer = [], other = [] } = Object.groupBy(module.children.allTests(), ({ tags }) => (tags.includes("peer") ? "peer" : "other"));
    const report: FileReport = {
      file: module.relativeModuleId,
      seconds,
      loadSeconds: collectDuration / 1000,
      withoutPeers: reportPart(other, peer, seconds),
      withPeers: reportPart(peer, other, seconds),
    };
    appendFileSync(process.env.TEST_REPORT ?? "", `${JSON.stringify(report)}\n`);
  }
}
