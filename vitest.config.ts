import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { recycledForks } from "./test/runner/pool.ts";
import { MixedSequencer, ShuffledSequencer } from "./test/runner/sequencer.ts";

export default defineConfig({
  test: {
    include: ["test/**/*.test.ts"],
    // No test passes or fails by these: they end one that hangs, and a busy machine never reaches them.
    testTimeout: 600_000,
    hookTimeout: 600_000,
    expect: { poll: { timeout: 60_000 } },
    pool: recycledForks,
    setupFiles: [fileURLToPath(new URL("test/runner/environment.ts", import.meta.url))],
    // The command line prints local times.
    env: { TZ: "UTC" },
    // Many tests wait for other programs, so two workers would leave the cores idle for a third of the time.
    maxWorkers: 4,
    sequence: { sequencer: process.env.TEST_SHUFFLE_SEED ? ShuffledSequencer : MixedSequencer },
    // Node loads the files itself, as it does outside of tests. Files share their process, so Lightsout is loaded and optimised only once.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    isolate: false,
    // We cannot fix the races of other programs. Any other flaky test is our bug, so it gets no retry.
    tags: [{ name: "peer", description: "Runs a third-party program", retry: process.env.PEERS_REQUIRED ? 1 : 0 }],
  },
});
