import { expect, test } from "vitest";
import { nodeView } from "#adapters/cluster/kubernetes/view.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import { lightsout } from "#events";
import { findNewNodes } from "#functions/recovery/controllers/new-nodes.ts";

const now = Date.parse("2026-03-01T00:00:00Z");
const uuid = "4c4c4544-0042-3510-8054-b4c04f564433";
const inventory = { machines: () => [{ name: "known", uuid } as Machine] };

function found(...nodes: { name: string; days?: number; systemUUID?: string; ready?: string }[]) {
  const views = nodes.flatMap(({ days = 0, name, ready = "True", systemUUID = "" }) => {
    const metadata = { name, creationTimestamp: new Date(now - days * 86_400_000).toISOString() };
    const status = { nodeInfo: { systemUUID }, conditions: [{ type: "Ready", status: ready }] };
    return nodeView({ metadata, status }, undefined, (node) => (node === "known" ? node : undefined)) ?? [];
  });
  return findNewNodes(views, inventory, now);
}

test("Nodes that have joined lately and are not listed are one piece of news", () => {
  expect(found({ name: "known" }, { name: "b" }, { name: "a", days: 6 })).toMatchObject([
    {
      severity: "news",
      what: "2 Nodes (a, b) have joined the cluster and are not in lightsout.yaml",
      commands: [lightsout("init", undefined, "--cluster")],
    },
  ]);
});

test("a Node that has been left out for a week is no news", () => {
  expect(found({ name: "known" }, { name: "old", days: 8 })).toEqual([]);
});

test("a known machine under another name is no news, but another board with the same uuid is", () => {
  const twin = { name: "talos-abc", systemUUID: uuid };
  expect(found(twin)).toEqual([]);
  expect(found({ name: "known", systemUUID: uuid, ready: "Unknown" }, twin)).toEqual([]);
  expect(found({ name: "known", systemUUID: uuid }, twin)).toMatchObject([{ what: expect.stringContaining("The Node talos-abc has") }]);
});
