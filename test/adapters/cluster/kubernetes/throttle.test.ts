import { expect, test } from "vitest";
import { BusyError } from "#events";
import { createRack, owner, until } from "./rack.ts";

const busy = (seconds: string) => ({ code: 429, body: { message: "storage is (re)initializing" }, headers: { "retry-after": seconds } });

test("a short 429 is waited out within a read and within a write", async () => {
  const { api, cluster } = await createRack({ speed: 5 });
  const refused = new Set<string>();
  api.intercept(({ method }) => (refused.size < refused.add(method).size ? busy("1") : undefined));
  expect(await cluster.cordon("m1", owner("r1"))).toBe("ours");
  expect(api.requests.map(({ method }) => method)).toEqual(["GET", "GET", "PATCH", "PATCH"]);
});

test("during a long Retry-After the API is not asked again", async () => {
  const { api, clock, cluster } = await createRack();
  api.intercept(() => busy("60"));
  const began = clock.mono();
  await expect(cluster.pods("m1")).rejects.toMatchObject({ code: "LO_CLUSTER_UNREACHABLE", effect: "none", retryAfterMs: 60_000 });
  api.intercept(undefined);
  await until(async () => expect(await cluster.pods("m1")).toEqual([]));
  expect([api.requests.length, clock.mono() - began >= 60_000]).toEqual([2, true]);
});

test("a write that has passed its gate is not sent again", async () => {
  const { api, cluster } = await createRack();
  api.intercept(({ method }) => (method === "PATCH" ? busy("1") : undefined));
  await expect(cluster.cordon("m1", { ...owner("r1"), gate: () => undefined })).rejects.toBeInstanceOf(BusyError);
  expect(api.requests.filter(({ method }) => method === "PATCH")).toHaveLength(1);
});

test("a drain goes on after 429s to its lists", async () => {
  const { api, cluster } = await createRack();
  await cluster.cordon("m1", owner("r1"));
  api.addPod({ name: "web", node: "w1" });
  let lists = 0;
  api.intercept(({ path }) => (path.includes("spec.nodeName") && [1, 2].includes(lists++) ? busy("10") : undefined));
  expect(await cluster.drain("m1", { deadlineMs: 3_600_000 })).toEqual({ evicted: ["default/web"], left: [], irreplaceable: [] });
});
