import { expect, test } from "vitest";
import { watchNodeChanges } from "#functions/shared/fleet/node-changes.ts";

const node = (name: string, more = {}) => ({ name, ready: "true", labels: { zone: "a" }, leaseRenewed: "1", ...more });

test("every change of the Nodes is passed on, except the renewal of a lease", async () => {
  let show = (_: object) => undefined;
  const cluster = {
    async watch(onChange) {
      show = onChange;
      return async () => undefined;
    },
  };
  const passed: string[][] = [];
  await watchNodeChanges(cluster, ({ changed }) => passed.push(changed.map(({ name }) => name)));
  const after = (nodes: object[], reachable = true) => {
    show({ reachable, nodes, changed: nodes });
    return passed.splice(0);
  };
  expect(after([node("a"), node("b")])).toEqual([["a", "b"]]);
  expect(after([node("a", { leaseRenewed: "2" }), node("b")])).toEqual([]);
  expect(after([node("a", { labels: { zone: "b" } }), node("b")])).toEqual([["a"]]);
  expect(after([node("a"), node("b", { hold: { reason: "fan" } })])).toEqual([["a", "b"]]);
  expect(after([node("a"), node("b")])).toEqual([["b"]]);
  expect(after([node("a"), node("c")])).toEqual([["c"]]);
  expect(after([node("a")])).toEqual([[]]);
  expect(after([node("a")], false)).toEqual([[]]);
  expect(after([node("a")])).toEqual([[]]);
  expect(after([node("a")])).toEqual([]);
});
