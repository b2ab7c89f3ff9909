import { expect, test } from "vitest";
import { smallRack, startScene } from "./lab.ts";

const cause = expect.stringContaining("the system reads Off, but its chassis is On");

test.concurrent.for(["button", "chassis"])("a drill fails with its cause if OpenBMC's %s is stuck", async (stuck, context) => {
  const scene = await startScene(context, { machines: smallRack("openbmc") });
  const { faults, power } = scene.host("gpu");
  if (stuck === "button") faults.ignores.add("force-off");
  else faults.chassisStaysOn = true;
  await scene.call("POST", "/v1/events", { type: "drill-requested", data: { machine: "gpu", forceOff: true } });
  await scene.decide(await scene.question("gpu"), true);
  expect((await scene.ended("gpu", "drill")).last).toMatchObject({ status: "failed", reason: cause });
  expect([power(), scene.cordoned("gpu")]).toEqual(["on", false]);
});

test.concurrent.for([false, true])(
  "a hung machine that keeps its power is reported and never tainted (restart: %s)",
  async (restarts, context) => {
    const scene = await startScene(context, { machines: smallRack("openbmc") });
    const { faults } = scene.host("gpu");
    faults.ignores.add("force-off");
    faults.hang = true;
    const verbs = async () => (await scene.run("gpu"))?.journal.flatMap((entry) => (entry.is === "intent" ? entry.verb : []));
    await scene.until("the force-off", async () => (await verbs())?.includes("force-off"));
    await scene.sleep(5000);
    if (restarts) await scene.restart();
    // A power-off with an unknown outcome parks the run, and a power-on stalls it.
    const hasStopped = ({ is, stalled }) => is === "parked" || is === "finished" || stalled;
    const stop = await scene.until("the recovery stops", async () => (await scene.run("gpu"))?.journal.find(hasStopped));
    expect(stop).toMatchObject({ reason: cause });
    expect([(await verbs()).filter((verb) => verb !== "power-on"), scene.tainted("gpu")]).toEqual([["cordon", "force-off"], false]);
    const attention = async () => JSON.stringify(await scene.call("GET", "/v1/attention"));
    await context.expect.poll(attention, { interval: 1000, timeout: 90_000 }).toEqual(cause);
  },
);

test.concurrent("after a force-off without effect, the advice returns the running machine to service", async (context) => {
  const scene = await startScene(context, { machines: smallRack("openbmc") });
  scene.host("gpu").faults.ignores.add("force-off");
  await scene.call("POST", "/v1/events", { type: "power-cycle", data: { machine: "gpu", hard: true } });
  const { last, summary } = await scene.ended("gpu", "power-cycle");
  expect(last).toMatchObject({ is: "parked", reason: cause });
  await scene.call("POST", `/v1/runs/${summary.run}/resume`, { word: "abandon" });
  const leftover = async () => (await scene.call("GET", "/v1/attention")).attention.find(({ kind }) => kind === "left");
  expect((await scene.until("the cordon is reported", leftover)).commands[0]).toBe("lightsout power on gpu");

  await scene.call("POST", "/v1/events", { type: "power-on-requested", data: { machine: "gpu" } });
  expect((await scene.ended("gpu", "power-on")).last).toMatchObject({ status: "ok" });
  expect([scene.cordoned("gpu"), scene.counts("gpu")]).toEqual([false, { off: 0, on: 0, reset: 0 }]);
});
