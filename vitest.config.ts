import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The files that take longest, in the order in which they start. */
const slow = `
  e2e/crash e2e/stories peers/nats-users e2e/cluster peers/kubernetes-recovery peers/container peers/dashboard simulate/simulate docs/pages
  functions/everywhere-rebuild chaos/chaos e2e/ways soak/soak functions/everywhere-power deploy/package peers/schemathesis
  functions/quorum-histories e2e/demo functions/everywhere-bootstrap chaos/command fuzz/fuzz functions/everywhere-node-lost e2e/recovery
`
  .trim()
  .split(/\s+/);
/** So many other files start between two slow ones. */
const between = 13;

/**
 * Spreads the slow files over the run. At its end they would leave a core idle. All at its beginning, their dozens of processes would make
 * each other miss deadlines.
 */
class SpreadSlow extends BaseSequencer {
  override async sort(files: TestSpecification[]) {
    const placed = (await super.sort(files)).map((file, index) => {
      const rank = slow.findIndex((name) => file.moduleId.endsWith(`/test/${name}.test.ts`));
      return { file, place: rank === -1 ? index : rank * between };
    });
    return placed.toSorted((one, other) => one.place - other.place).map(({ file }) => file);
  }
}

export default defineConfig({
  test: {
    include: ["test/**/*.test.ts"],
    // No test passes or fails by these: they end one that hangs, and a busy machine never reaches them.
    testTimeout: 60_000,
    hookTimeout: 60_000,
    pool: "forks",
    // Many tests wait for other programs, so two workers would leave the cores idle for a third of the time.
    maxWorkers: 4,
    sequence: { sequencer: SpreadSlow },
    // Node loads the files itself, as it does outside of tests. Files share their process, so Lightsout is loaded and optimised only once.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    isolate: false,
    // With sockets and processes of others everywhere, what fails in a run of everything is tried once more, and named in the report.
    retry: process.env.PEERS_REQUIRED ? 1 : 0,
  },
});
