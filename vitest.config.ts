import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The beginnings of the names of the files that take longest. Vitest would begin with the largest files, and these are small. */
const slow = [
  ...["e2e/crash", "peers/container", "chaos/", "docs/pages", "peers/kubernetes", "simulate/", "peers/nats-users", "peers/dashboard"],
  ...["deploy/package", "functions/everywhere", "peers/schemathesis", "e2e/", "fuzz/", "soak/", "peers/"],
];

/** Starts the slow files first, so that no core is idle at the end. */
class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]) {
    const rank = ({ moduleId }: TestSpecification) => [...slow, ""].findIndex((name) => moduleId.includes(`/test/${name}`));
    return (await super.sort(files)).toSorted((one, other) => rank(one) - rank(other));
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
    sequence: { sequencer: SlowFirst },
    // Node loads the files itself, as it does outside of tests. Files share their process, so Lightsout is loaded and optimised only once.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    isolate: false,
    // With sockets and processes of others everywhere, what fails in a run of everything is tried once more, and named in the report.
    retry: process.env.PEERS_REQUIRED ? 1 : 0,
  },
});
