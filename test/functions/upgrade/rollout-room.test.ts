import { expect, test } from "vitest";
import { rememberCluster } from "#adapters/cluster/cluster-seen.ts";
import { createLookAtNodes } from "#functions/upgrade/steps/rollout-room.ts";

/** A watched cluster that counts how often a Node is read. */
async function watched(count: number) {
  const counts = { reads: 0, lists: 0 };
  const nodeOf = (name: string, more = {}) =>
    new Proxy(
      { name, machine: name, addresses: [], ready: "true", unschedulable: false, ...more },
      {
        get(node, key) {
          counts.reads += 1;
          return node[key];
        },
      },
    );
  const names = Array.from({ length: count }, (_, index) => `w-${index}`);
  const nodes = new Map(names.map((name) => [name, nodeOf(name)]));
  let [picture, tell] = [undefined, undefined];
  const { cluster } = rememberCluster({
    seen: () => picture,
    async nodes() {
      counts.lists += 1;
      return [...nodes.values()];
    },
    async watch(onChange) {
      tell = onChange;
    },
  });
  await cluster.watch(() => undefined);
  const report = (changed, reachable = true) => {
    picture = { reachable, nodes: [...nodes.values()], changed };
    tell(picture);
  };
  const set = (name: string, more = {}) => report([nodes.set(name, nodeOf(name, more)).get(name)]);
  report([...nodes.values()]);
  const look = createLookAtNodes({ order: names.map((machine) => ({ machine })), there: ["absent"] }, { cluster });
  return { counts, nodes, report, set, look: () => look().then(({ down, out }) => ({ out, down: [...down] })) };
}

test("a look for room reads only the Nodes that do not serve", async () => {
  const { counts, look, set } = await watched(2000);
  await look();
  counts.reads = 0;
  set("w-9", { ready: "false" });
  set("w-3", { unschedulable: true });
  set("stranger", { ready: "false" });
  expect(await look()).toEqual({ out: ["w-3", "w-9", "absent"], down: ["w-9", "absent"] });
  expect(counts.reads).toBeLessThan(100);
  expect(counts.lists).toBe(0);
});

test("it sees a Node go while another comes, and both return to service", async () => {
  const { look, nodes, set } = await watched(3);
  await look();
  nodes.delete("w-1");
  set("absent");
  expect((await look()).down).toEqual(["w-1"]);
  set("w-1");
  expect((await look()).out).toEqual([]);
});

test("it asks the API while the watch has lost it", async () => {
  const { counts, look, nodes, report } = await watched(3);
  report([], false);
  nodes.delete("w-2");
  expect([(await look()).down, counts.lists]).toEqual([["w-2", "absent"], 1]);
});
