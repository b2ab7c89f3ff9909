import fc from "fast-check";
import { expect, it } from "vitest";
import { diffConfig } from "#adapters/machineconfig/mod.ts";
import { redactDifferences, redactedFor } from "#adapters/operator/port.ts";

const stored = [
  'w1 runs another configuration (machine.pods: declared [{"image":"VALUE","args":["--token","S3CRET\\"]"]}], but missing',
  'machine.install.extraKernelArgs: declared ["a=S3CRET"], running ["a=S3CRET; b"]',
  'KubeletConfig extraArgs.any: not declared, running "S3CRET"',
  "machine.features.kubePrism.port: declared 7445, running 7446); w2 runs what is declared",
].join("; ");

it("hides the arguments that earlier releases stored, and shows an operator the other values", () => {
  expect(redactDifferences(stored, "operator").split("; ")).toEqual([
    'w1 runs another configuration (machine.pods: declared [{"image":"VALUE","args":["--token","(hidden)"]}], but missing',
    'machine.install.extraKernelArgs: declared ["a=(hidden)"], running ["a=(hidden)"]',
    'KubeletConfig extraArgs.any: not declared, running "(hidden)"',
    "machine.features.kubePrism.port: declared 7445, running 7446)",
    "w2 runs what is declared",
  ]);
});

it("shows a viewer only the paths", () => {
  expect(redactDifferences(stored, "viewer").split("; ")).toEqual([
    "w1 runs another configuration (machine.pods: declared (hidden), but missing",
    "machine.install.extraKernelArgs: declared (hidden), running (hidden)",
    "KubeletConfig extraArgs.any: not declared, running (hidden)",
    "machine.features.kubePrism.port: declared (hidden), running (hidden))",
    "w2 runs what is declared",
  ]);
});

it("hides values in a text that is truncated anywhere, or quoted as JSON", () => {
  const truncated = [...stored].map((_, length) => `${stored.slice(0, length)}…`);
  for (const text of [...truncated, JSON.stringify([stored]), JSON.stringify('a.extraArgs.b: declared "S3CRET", but missing')]) {
    expect(redactDifferences(text, "admin")).not.toContain("S3");
    expect(redactDifferences(text, "viewer")).not.toMatch(/S3|VAL|74/);
  }
});

it("leaves the differences of this release as they are, so that an approval survives a backup", () => {
  const keys = fc.constantFrom("a", "args", "extraArgs", "options", "token", "name");
  const leaf = fc.oneof(fc.string(), fc.integer(), fc.constantFrom("--a=b", "a=1", "-v", true, null));
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof({ maxDepth: 3 }, leaf, fc.array(tie("tree"), { maxLength: 3 }), fc.dictionary(keys, tie("tree"))),
  }));
  fc.assert(
    fc.property(tree, tree, (left, right) => {
      const found = diffConfig([{ machine: left }], [{ machine: right }]);
      const lines = found.map(({ declared, path, running }) => `${path}: declared ${declared ?? running}, running ${running ?? declared}`);
      expect(redactDifferences(lines, "admin")).toBe(lines);
    }),
    { numRuns: 1000 },
  );
});

it("redacts what any method returns, yields or passes to a callback, without changing the original", async () => {
  const entry = Object.freeze({ lines: Object.freeze([stored]), boots: { initramfs: "a", args: ["siderolink.api=S3CRET"] } });
  const api = redactedFor("viewer", {
    now: () => entry,
    later: async () => entry,
    async *each() {
      yield entry;
    },
    follow: (onEntry) => void onEntry(entry),
  });
  const seen = [api.now(), await api.later(), ...(await Array.fromAsync(api.each()))];
  api.follow((one) => seen.push(one));
  const shown = { lines: [redactDifferences(stored, "viewer")], boots: { initramfs: "a", args: ["siderolink.api=(hidden)"] } };
  expect(seen).toEqual([shown, shown, shown, shown]);
});

it("a long list is redacted like a short one, alone or as a field", async () => {
  const row = { reason: 'machine.token: declared "new", running "old"' };
  const rows = Array.from({ length: 1000 }, () => row);
  const api = redactedFor("viewer", { one: async () => row, all: async () => rows, page: async () => ({ rows, ...row }) });
  const shown = await api.one();
  expect(shown).not.toEqual(row);
  expect(await api.all()).toEqual(rows.map(() => shown));
  expect(await api.page()).toEqual({ rows: rows.map(() => shown), ...shown });
});
