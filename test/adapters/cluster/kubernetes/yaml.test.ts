import { expect, test } from "vitest";
import { parseKubeconfig, parseManifest, parseManifests } from "#adapters/cluster/kubernetes/yaml.ts";

test.each([
  ["defaultMode: 0440", { defaultMode: 288 }],
  ["hostNetwork: yes", { hostNetwork: true }],
  ["at: [1:20, 2027-01-02, '010', 09]", { at: ["1:20", "2027-01-02", "010", 9] }],
  ["{ a: 1, <<: [{ a: 2, b: 2 }, { a: 3, c: 3 }], b: 4 }", { a: 2, b: 4, c: 3 }],
  ["{ a: 1, a: 2 }", { a: 2 }],
  ["---\n---\na: |\n  b", { a: "b\n" }],
])("%j is read as kubectl reads it", (text, value) => {
  expect(parseManifest(text, "job.yaml")).toEqual(value);
});

test("words stay text where Kubernetes accepts only text", () => {
  const text = "{ command: [yes], env: [{ name: N, value: 1_000 }], labels: { <<: { a: &word on } }, tty: *word }\n---\ndata: { a: off }";
  expect(parseManifests(text, "cni.yaml")).toEqual([
    { command: ["yes"], env: [{ name: "N", value: "1_000" }], labels: { a: "on" }, tty: true },
    { data: { a: "off" } },
  ]);
  expect(parseKubeconfig("current-context: no\ninsecure-skip-tls-verify: no\ntoken: |\n  abc", "kubeconfig")).toEqual({
    "current-context": "no",
    "insecure-skip-tls-verify": false,
    token: "abc",
  });
});

test.each([
  ["a: *b", "This alias has no anchor"],
  ["a: &a [*a]", "Values are nested or repeated too often"],
  ["<<: 1", "Only maps can be merged"],
  ["a: {{ b }}", "A key is not a string"],
])("%j is refused with its place", (text, message) => {
  expect(() => parseManifests(`a: 1\n---\n${text}`, "cni.yaml")).toThrow(`document 2, line 3: ${message}`);
});
