import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The files that take longest, in the order in which they start. */
const slow = `
  deploy/git-install e2e/crash e2e/stories simulate/simulate peers/nats-users peers/kubernetes-recovery functions/install/everywhere-rebuild peers/container e2e/cluster
  talos/suite
  peers/dashboard functions/quorum-histories docs/pages chaos/chaos e2e/ways functions/everywhere-power deploy/package peers/schemathesis
  soak/soak functions/install/everywhere-bootstrap e2e/demo fuzz/fuzz chaos/command
`
  .trim()
  .split(/\s+/);

/** Places the files at even distances over the first `share` of the run. */
const spread = (files: readonly TestSpecification[], share: number) =>
  files.map((file, index) => ({ file, place: (share * index) / files.length }));

/**
 * Mixes files that mostly wait for other programs with files that only compute, so that no core is idle. Slow files start early enough not
 * to end last, and apart from each other: together, their dozens of processes would make each other miss deadlines.
 */
class Mixed extends BaseSequencer {
  override async sort(given: TestSpecification[]) {
    const files = await super.sort(given);
    const slowFiles = slow.flatMap((name) => files.filter(({ moduleId }) => moduleId.endsWith(`/test/${name}.test.ts`)));
    const { waiting = [], computing = [] } = Object.groupBy(
      files.filter((file) => !slowFiles.includes(file)),
      ({ moduleId }) => (/\/test\/(peers|e2e)\//.test(moduleId) ? "waiting" : "computing"),
    );
    return [...spread(slowFiles, 0.65), ...spread(waiting, 0.75), ...spread(computing, 1)]
      .toSorted((one, other) => one.place - other.place)
      .map(({ file }) => file);
  }
}

export default defineConfig({
  test: {
    include: ["test/**/*.test.ts"],
    // No test passes or fails by these: they end one that hangs, and a busy machine never reaches them.
    testTimeout: 600_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 60_000 } },
    pool: "forks",
    // The command line prints local times.
    env: { TZ: "UTC" },
    // Many tests wait for other programs, so two workers would leave the cores idle for a third of the time.
    maxWorkers: 4,
    sequence: { sequencer: Mixed },
    // Node loads the files itself, as it does outside of tests. Files share their process, so Lightsout is loaded and optimised only once.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    isolate: false,
    // We cannot fix the races of other programs. Any other flaky test is our bug, so it gets no retry.
    tags: [{ name: "peer", description: "Runs a third-party program", retry: process.env.PEERS_REQUIRED ? 1 : 0 }],
  },
});
