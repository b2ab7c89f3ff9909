import type { Reporter, TestModule } from "vitest/node";

/** Names and counts the retried tests at the end of a run, so that a retry cannot hide a flaky test. */
export default class RetryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const retried = modules.flatMap(({ children }) => [...children.allTests()]).filter((test) => test.diagnostic()?.retryCount);
    const retries = retried.reduce((sum, test) => sum + (test.diagnostic()?.retryCount ?? 0), 0);
    for (const test of retried) {
      const firstError = test.result().errors?.[0]?.message.split("\n", 1)[0];
      process.stdout.write(`retried: ${test.module.relativeModuleId} > ${test.fullName}: ${firstError}\n`);
    }
    process.stdout.write(`${retries} ${retries === 1 ? "retry" : "retries"}\n`);
  }
}
