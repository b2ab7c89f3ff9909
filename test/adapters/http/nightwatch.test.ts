import { expect, test } from "vitest";
import { createNightwatchApp } from "#adapters/http/nightwatch.ts";
import { operatorOf } from "#test/functions/scaling/operator.ts";
import { alike, minutes, startAsleep } from "#test/functions/scaling/site.ts";

async function start(scale: Parameters<typeof startAsleep>[0]["scale"]) {
  const site = await startAsleep({ machines: alike(1), scale });
  const operator = operatorOf(site);
  const app = createNightwatchApp(operator, { token: "old", awakeFor: "1h", clock: site.clock, log: { note: () => undefined } });
  const call = async (path: string, init: RequestInit = {}) => {
    const request = { method: path.endsWith("status") ? "GET" : "POST", headers: { authorization: "Bearer old" }, ...init };
    const reply = await app.fetch(new Request(`http://host/v1/nodes/${path}`, request));
    return { status: reply.status, ...((await reply.json()) as object) };
  };
  return { site, call, operator };
}

const fails = (status: number, text: string) => ({ status, error: expect.stringContaining(text) });

test("a pool that scales by orders does what the calls say, and nothing else", async () => {
  const { call, operator, site } = await start({ by: "orders", airing: "10m" });
  expect(await call("gpu-1/drain-shutdown", { body: '{"dryRun":true}' })).toEqual({ status: 200, ok: true, node: "gpu-1" });
  expect(await call("GPU_1/status")).toEqual({ status: 200, node: "GPU_1", bmcPower: "on" });
  const steps = [
    { name: "forceBmcOff", message: expect.stringContaining("ignored") },
    { name: "drain", succeeded: true },
  ];
  expect(await call("gpu-1/drain-shutdown", { body: '{"forceBmcOff":true}' })).toMatchObject({
    status: 200,
    steps: expect.arrayContaining(steps.map((step) => expect.objectContaining(step))),
  });
  expect(site.on()).toEqual([]);
  site.world.workloads.set("train", { replicas: 1, gpus: 1 });
  await site.clock.sleep(20 * minutes);
  expect((await operator.whyPod("default/train-0")).answer).toContain("only on request");
  expect(await Promise.all([call("gpu-1/wake"), call("gpu-1/wake")])).toMatchObject([{ status: 200, ok: true }, fails(409, "in progress")]);
  expect(site.world.machine("gpu-1").node).toMatchObject({ exists: true, unschedulable: false });
});

test("a caller who leaves cancels nothing, and the machine stays awake for awakeFor", async () => {
  const { call, site } = await start({});
  expect(await call("gpu-1/wake", { signal: AbortSignal.abort() })).toMatchObject(fails(409, "goes on"));
  expect(await call("gpu-1/drain-shutdown")).toMatchObject(fails(409, "in progress: wake"));
  await site.clock.sleep(55 * minutes);
  expect(site.on()).toEqual(["gpu-1"]);
  await site.clock.sleep(20 * minutes);
  expect(site.on()).toEqual([]);
});

test("refusals have the statuses of nightwatch, and leave no run behind", async () => {
  const { call, operator, site } = await start({ min: 1 });
  expect(await call("gpu-1/wake", { headers: { authorization: "Bearer new" } })).toEqual(fails(401, "unauthorized"));
  expect(await call("gpu-9/wake")).toEqual(fails(404, "gpu-9"));
  expect(await call("gpu-1/wake", { body: '{"dry_run":true}' })).toEqual(fails(400, "dry_run"));
  for (const body of ["", '{"dryRun":true}'])
    expect(await call("gpu-1/drain-shutdown", { body })).toMatchObject(fails(409, "keeps 1 awake"));
  await site.say("freeze-requested", { reason: "audit" });
  expect(await call("gpu-1/drain-shutdown")).toMatchObject(fails(409, "audit"));
  expect(await site.worker.runs.open()).toEqual([]);
  operator.frozen = () => Promise.reject(new Error("broken"));
  expect(await call("gpu-1/wake")).toMatchObject(fails(500, "see its log"));
});
