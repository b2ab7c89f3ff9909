import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { bucketCopy, encodeToken, machineRecord, machineToken, singleRecord } from "#events";
import { createMemoryStore } from "#events/store/memory-store.ts";
import { isHeartbeat } from "#events/store/typed-records.ts";

const root = join(import.meta.dirname, "../../..");
const sources = globSync("{adapters,config,events,functions}/**/*.ts", { cwd: root })
  .filter((file) => file !== "events/store/typed-records.ts")
  .map((file) => ({ file, text: readFileSync(join(root, file), "utf8") }));
const matches = (pattern: RegExp) => sources.flatMap(({ file, text }) => [...text.matchAll(pattern)].map((match) => ({ file, match })));

const definitions = matches(/const (\w+) = (machine|single)Record<[^(]+>\(\s*"(\w+)",\s*"([^"]*)"(,\s*\{ isHeartbeat: true \})?/g).map(
  ({ match: [, name, kind, bucket, key, heartbeat] }) => ({ name, bucket, key, isPrefix: kind === "machine", heartbeat }),
);

test("the buckets and keys of the records are a stored format", () => {
  expect(definitions).toHaveLength(matches(/\b(machine|single)Record[<(]/g).length);
  const lines = definitions.map(
    ({ bucket, heartbeat, isPrefix, key, name }) => `${bucket}/${key}${isPrefix ? "*" : ""} ${name}${heartbeat ? " (heartbeat)" : ""}`,
  );
  expect(lines.toSorted()).toEqual([
    "seen/* talosRecord",
    "seen/accepted.* acceptancesRecord",
    "seen/alerts.persisting persistingRecord",
    "seen/alerts.unusable unusableRecord",
    "seen/api-outage.now apiOutageRecord",
    "seen/attention.delays delaysRecord",
    "seen/baseline.* baselineRecord",
    "seen/blackout.now blackoutRecord",
    "seen/bmc-alerts.* alertsRecord",
    "seen/boot-signal.* signalRecord",
    "seen/boots.* bootsRecord",
    "seen/ceph-blocklist.* blocklistRecord",
    "seen/checks.* checksRecord",
    "seen/control-plane-node.* lastNodeRecord",
    "seen/control-plane.etcd etcdRecord (heartbeat)",
    "seen/displaced.* displacedRecord",
    "seen/drift.compared comparedRecord",
    "seen/evictions.* evictionRecord",
    "seen/executing.* executing (heartbeat)",
    "seen/feed.position positionRecord",
    "seen/fence.failed-taint failedTaintRecord",
    "seen/fenced.* fenceRecord",
    "seen/firmware-drift.* firmwareDriftRecord",
    "seen/flash.* flashRecord",
    "seen/foreign-cordon.* cordonRecord",
    "seen/functions.descriptions descriptionsRecord",
    "seen/functions.faults faultsRecord",
    "seen/functions.warnings runWarningsRecord",
    "seen/gpu-reports.* reportsRecord",
    "seen/gpus.* gpusRecord",
    "seen/grace.now graceRecord",
    "seen/hardware.* hardwareRecord (heartbeat)",
    "seen/health.* healthOutline",
    "seen/healthy.* healthyRecord",
    "seen/hindrance.* hindranceRecord",
    "seen/hypervisor.* hypervisorRecord",
    "seen/image.* offerRecord",
    "seen/instances.loss instanceLossRecord",
    "seen/last-flash.* lastFlashRecord",
    "seen/out-of-reach.* reachRecord",
    "seen/outages.patterns patternsRecord",
    "seen/part-faults.* partFaultsRecord",
    "seen/pets.* petsRecord",
    "seen/power-rounds.now roundsRecord (heartbeat)",
    "seen/power.* powerRecord",
    "seen/proposal.* proposalRecord",
    "seen/reboot-request.* rebootRequestRecord",
    "seen/repair.* repairRecord",
    "seen/subscribed.* subscribedRecord",
    "seen/trial.* trialRecord",
    "seen/unknown-boots visitsRecord",
    "seen/watch.cluster watchRecord (heartbeat)",
    "seen/worker-witness.now workerWitnessRecord",
  ]);
});

test("no definition claims a key of another", () => {
  // `createStorms` is public, and takes its key as an argument.
  const all = [...definitions, { name: "storms", bucket: "seen", key: "storms.", isPrefix: true }];
  const collisions = all.flatMap((one) => {
    const claims = one.isPrefix ? machineRecord("seen", one.key).isKey : (key) => key === one.key;
    return all
      .filter((other) => other !== one && other.bucket === one.bucket && claims(other.isPrefix ? `${other.key}m1` : other.key))
      .map((other) => `${one.name} claims ${other.name}`);
  });
  // This released key has no dot, so it is also the key of a machine named "unknown-boots".
  expect(collisions).toEqual(["talosRecord claims visitsRecord"]);
});

test("only definitions read and write the bucket seen", () => {
  const untyped = /\b(records|createRecords|followBucket|get|list|put|delete)(<[^(]*>)?\(\s*([\w.]+,\s*)?"seen"/g;
  expect(matches(untyped).map(({ file }) => file)).toEqual(["events/state/storms.ts"]);
  const byKey = /\.get\(\s*(\w+Record\.key|powerKey|gpusKey|alertsKey)\b|\bas (unknown as )?BucketCopy\b/g;
  expect(matches(byKey).map(({ file }) => file)).toEqual([]);
});

const countRecord = machineRecord<{ count: number }>("seen", "count.");
const pictureOf = ({ kv }) => ({ records: async (bucket) => new Map((await kv.list(bucket)).map((entry) => [entry.key, entry])) });

test("a machine's record is the same in the store and in the picture", async () => {
  const store = createMemoryStore();
  await store.kv.put("seen", "counter.a", { count: 9 }, 0);
  await countRecord.change(store, "a.b", () => ({ count: 1 }));
  expect(await countRecord.put(store, "a.b", { count: 2 }, 0)).toBeUndefined();
  expect((await store.kv.get("seen", "count.a=2eb")).value).toEqual({ count: 1 });
  expect(await countRecord.list(store)).toEqual([{ machine: "a.b", value: { count: 1 } }]);

  const seen = await bucketCopy(pictureOf(store), "seen");
  expect(countRecord.in(seen, "a.b")).toEqual({ count: 1 });
  expect(countRecord.in(seen, "a")).toBeUndefined();
  expect(countRecord.allIn(seen)).toEqual([{ count: 1 }]);

  await countRecord.change(store, "a.b", () => null);
  expect(await countRecord.get(store, "a.b")).toBeUndefined();
});

test("kept keys stay correct when there are more machines than the table holds", () => {
  const echo = { get: (key) => ({ value: key }) };
  const names = Array.from({ length: 60_000 }, (_, index) => `m.${index}`);
  const isWrong = (name) => machineToken(name) !== encodeToken(name) || countRecord.in(echo, name) !== countRecord.key(name);
  expect([...names, ...names].filter(isWrong)).toEqual([]);
});

test("a definition declares a heartbeat", () => {
  singleRecord("seen", "pulse.now", { isHeartbeat: true });
  expect(isHeartbeat("seen", "pulse.now")).toBe(true);
  expect(isHeartbeat("seen", "hardware.m1")).toBe(true);
  expect(isHeartbeat("seen", "power.m1")).toBe(false);
  expect(isHeartbeat("ledger", "pulse.now")).toBe(false);
});
