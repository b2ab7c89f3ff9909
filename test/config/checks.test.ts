import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { compileCondition } from "#adapters/cluster/kubernetes/checks/cel.ts";
import { podRead } from "#adapters/cluster/kubernetes/pods.ts";
import { parseConfig } from "#config/load.ts";
import { celCases, celStatus } from "#test/lab/cel-conditions.ts";

const folder = mkdtempSync(join(tmpdir(), "lightsout-checks-"));
afterAll(() => rmSync(folder, { recursive: true }));
writeFileSync(join(folder, "job.yaml"), "{ apiVersion: batch/v1, kind: Job, spec: { template: { spec: { containers: [{ name: a }] } } } }");
writeFileSync(join(folder, "pod.yaml"), "{ apiVersion: v1, kind: Pod }");

const objects = "objects: { apiVersion: apps/v1, kind: Deployment }";
const load = (...lines: string[]) =>
  parseConfig(
    ["pools:", "  gpu:", "    checks:", "      mine:", ...lines.map((line) => `        ${line}`), "machines: { a: { pool: gpu } }"].join(
      "\n",
    ),
    {
      file: "lightsout.yaml",
      folder,
      env: {},
    },
  );

test("checks are merged by name, and placeholders are filled in everywhere but in CEL", () => {
  const text = `
defaults:
  checks:
    web: { ${objects}, condition: "false" }
    load: { job: job.yaml }
pools:
  gpu:
    coldUpgrade: true
    checks:
      web:
        objects: { apiVersion: v1, kind: Node, labels: host=<name> }
        condition: 0 < status.a && status.b > 1
        when: [rebuild]
machines: { a: { pool: gpu } }`;
  const [machine] = parseConfig(text, { file: "lightsout.yaml", folder, env: {} }).machines;
  expect(machine).toMatchObject({
    coldUpgrade: true,
    checks: [
      { name: "web", objects: { labels: "host=a" }, condition: "0 < status.a && status.b > 1", when: ["rebuild"], within: "10m" },
      { name: "load", job: join(folder, "job.yaml"), when: ["after", "rebuild", "repair"], within: "30m" },
    ],
  });
});

test.each([
  [[objects, "condition: status.ready =="], 6, "is not a condition"],
  [[objects, "condition: stat.ready"], 6, "Unknown variable: stat"],
  [[objects, "condition: 1 + 1"], 6, "its result is int"],
  [[objects, "condition: status.counts.sum() > 1"], 6, "sum"],
  [["job: job.yaml", "every: 1h"], 6, "Add idle to when"],
  [["job: job.yaml", "when: [recovery]", "within: 2h"], 7, "at most 1h"],
  [[objects], 4, "neither a condition on objects nor a Job"],
  [[objects, "job: job.yaml"], 4, "cannot be both"],
  [["job: absent.yaml"], 5, "is not a readable file"],
  [["job: pod.yaml"], 5, "is not a Job of batch/v1"],
  [["job: job.yaml", "when: [upgrade]"], 6, "Write before, after or both"],
])("%j is refused in line %i: %s", (lines, line, words) => {
  expect(() => load(...lines)).toThrow(new RegExp(`lightsout.yaml:${line}:[^]*${words}`));
});

test.each([
  ["status.ready + 1 == object.spec.replicas && machine == 'a' && node == 'a.lan'", true],
  ["status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')", false],
  ["status.?absent.orValue(0) == 0", true],
  ["status.absent == 0", "No such key: absent"],
  ["status.ready", "the result is neither true nor false"],
])("%s is %s", (expression, result) => {
  const object = { spec: { replicas: 3 }, status: { ready: 2, conditions: [{ type: "Ready", status: "False" }] } };
  const condition = compileCondition(expression);
  expect(typeof condition === "string" ? condition : condition(object, { machine: "a", node: "a.lan" })).toBe(result);
});

test.each(celCases)("%s is %s, as in Kubernetes", (expression, result) => {
  const condition = compileCondition(expression);
  if (typeof condition === "string") throw new Error(condition);
  expect(condition({ status: celStatus }, { machine: "a", node: "a" })).toEqual(result === "error" ? expect.any(String) : result);
});

test("a check can run after a recovery and on idle machines", () => {
  const [machine] = load("job: job.yaml", "when: [recovery, idle]", "every: 7d").machines;
  expect(machine?.checks).toMatchObject([{ when: ["recovery", "idle"], every: "7d" }]);
});

test("the pod of a DaemonSet says whether it is Ready, and when its newest container started", () => {
  const metadata = { name: "a", namespace: "b", ownerReferences: [{ kind: "DaemonSet", name: "cilium", controller: true }] };
  const containerStatuses = ["2026-01-02T00:00:00Z", "2026-01-01T00:00:00Z"].map((startedAt) => ({ state: { running: { startedAt } } }));
  const read = (status: string) => podRead({ metadata, status: { containerStatuses, conditions: [{ type: "Ready", status }] } }, new Set());
  expect(read("True")).toMatchObject({ ready: true, started: "2026-01-02T00:00:00Z" });
  expect(read("False")?.ready).toBeUndefined();
});
