import type { Reporter, TestCase, TestModule } from "vitest/node";

function print(label: string, test: TestCase): void {
  const firstError = test.result().errors?.[0]?.message.split("\n", 1)[0];
  process.stdout.write(`${label}: ${test.module.relativeModuleId} > ${test.fullName}: ${firstError}\n`);
}

/** Names the retried and the failed tests at the end of a run, so that neither a retry nor a shortened log can hide one. */
export default class RetryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const tests = modules.flatMap(({ children }) => [...children.allTests()]);
    const retried = tests.filter((test) => test.diagnostic()?.retryCount);
    const retries = retried.reduce((sum, test) => sum + (test.diagnostic()?.retryCount ?? 0), 0);
    for (const test of tests.filter((one) => one.result().state === "failed")) print("failed", test);
    for (const test of retried) print("retried", test);
    process.stdout.write(`${retries} ${retries === 1 ? "retry" : "retries"}\n`);
  }
}
