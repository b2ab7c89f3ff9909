import { hash } from "node:crypto";
import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { loadSeconds, readTimes } from "./times.ts";

interface Timed {
  readonly specification: TestSpecification;
  readonly seconds: number;
}

/** Spreads files over the first `share` of the run by their times, longest first, so that no long file ends last. */
function spread(files: readonly Timed[], share: number): { specification: TestSpecification; place: number }[] {
  const total = files.reduce((sum, { seconds }) => sum + seconds, 0);
  let before = 0;
  return files
    .toSorted((one, other) => other.seconds - one.seconds)
    .map(({ seconds, specification }) => {
      const place = (share * before) / total;
      before += seconds;
      return { specification, place };
    });
}

/** Mixes files that mostly wait for other programs with files that only compute, so that no core is idle. */
export class MixedSequencer extends BaseSequencer {
  override async sort(given: TestSpecification[]): Promise<TestSpecification[]> {
    const { withoutPeers, withPeers } = readTimes();
    const files = given.map((specification) => {
      const file = relative(this.ctx.config.root, specification.moduleId);
      const seconds = loadSeconds + (withoutPeers[file] ?? 0) + (withPeers[file] ?? 0);
      return { specification, seconds, waits: /^test\/(peers|e2e|chaos|soak)\//.test(file) };
    });
    const { waiting = [], computing = [] } = Object.groupBy(files, ({ waits }) => (waits ? "waiting" : "computing"));
    return [...spread(waiting, 0.9), ...spread(computing, 1)]
      .toSorted((one, other) => one.place - other.place)
      .map(({ specification }) => specification);
  }
}

/** Orders files by a hash of the seed and their path. A subset of the files keeps its order, so a failure can be narrowed down. */
export class ShuffledSequencer extends BaseSequencer {
  override async sort(given: TestSpecification[]): Promise<TestSpecification[]> {
    const placeOf = ({ moduleId }: TestSpecification): string =>
      hash("sha256", `${process.env.TEST_SHUFFLE_SEED} ${relative(this.ctx.config.root, moduleId)}`);
    return given.toSorted((one, other) => (placeOf(one) < placeOf(other) ? -1 : 1));
  }
}
