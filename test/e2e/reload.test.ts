import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { describe, test } from "vitest";
import { lossTimers } from "#functions/recovery/controllers/watched.ts";
import { backInService, recovered, smallRack, startScene } from "./lab.ts";

const off = { action: "off", reason: "a test" };

describe.concurrent("reloading the configuration", () => {
  test("keeps a run that waits for a person, and the address for streams and requests", async (context) => {
    const scene = await startScene(context);
    scene.rack.kube.addPod({ name: "handmade", node: "gpu", owner: "none" });
    await scene.call("POST", "/v1/machines/gpu/power", off);
    const question = await scene.question("gpu");
    const { url } = scene.lightsout;
    const changed = await scene.reload(({ machines }) => ({ machines: [...machines, { name: "late" }], grace: "20s" }));
    context.expect(changed).toEqual(["adds late", "changes grace"]);
    context.expect(scene.lightsout.url).toBe(url);
    const { machines } = await scene.call<{ machines: { name: string }[] }>("GET", "/v1/machines");
    context.expect(machines.map(({ name }) => name)).toContain("late");
    await scene.decide(question, true);
    context.expect((await scene.ended("gpu", "power-off")).last).toMatchObject({ status: "ok" });
    context.expect(scene.counts("gpu")).toEqual({ off: 1, on: 0, reset: 0 });
  });

  test("between any two acts of a recovery repeats none of them", async (context) => {
    const scene = await startScene(context, { machines: smallRack("dell") });
    scene.host("gpu").faults.hang = true;
    await scene.until("it is off", () => scene.counts("gpu").off === 1);
    const without = scene.reload(({ machines }) => ({ machines: machines.filter((machine) => machine.name !== "gpu") }));
    await context.expect(without).rejects.toMatchObject({ code: "LO_RELOAD_LATER" });
    await scene.reload(() => ({ grace: "16s" }));
    await scene.until("it is on", () => scene.counts("gpu").on === 1);
    await scene.reload(() => ({ grace: "17s" }));
    context.expect(await recovered(scene, "gpu")).toEqual(backInService);
    const { journal } = await scene.ended("gpu");
    context
      .expect(journal.filter((entry) => entry.is === "intent").map((entry) => entry.step).length)
      .toBe(new Set(journal.flatMap((entry) => (entry.is === "intent" ? [entry.step] : []))).size);
  });

  test("does not restart the grace period, whether it succeeds or fails", async (context) => {
    const scene = await startScene(context);
    const seeingSince = () => lossTimers(scene.lightsout.worker.runtime).seeingSince;
    const seesCluster = () => scene.until("it sees the cluster", () => scene.lightsout.ports.cluster.seen()?.reachable);
    await seesCluster();
    const before = seeingSince();
    await context.expect(scene.reload(() => ({ functions: join(scene.folder, "missing") }))).rejects.toThrow();
    await scene.reload(() => ({ grace: "20s" }));
    await seesCluster();
    context.expect([typeof before, seeingSince()]).toEqual(["number", before]);
  });

  test("changes nothing if the new configuration is invalid", async (context) => {
    const scene = await startScene(context, { watch: false });
    const before = scene.lightsout;
    const store = scene.reload(() => ({ store: { embedded: { path: "./other.db" } } }));
    await context.expect(store).rejects.toMatchObject({ code: "LO_RELOAD", message: "store cannot change while Lightsout runs" });
    const written = join(scene.folder, "functions");
    mkdirSync(written);
    writeFileSync(join(written, "mine.ts"), "export default 'no function';\n");
    await context.expect(scene.reload(() => ({ functions: written }))).rejects.toMatchObject({ code: "LO_FUNCTION" });
    const taken = createServer().listen(0, "127.0.0.1");
    await once(taken, "listening");
    const { port } = taken.address() as AddressInfo;
    await context.expect(scene.reload(() => ({ http: { listen: `127.0.0.1:${port}` } }))).rejects.toMatchObject({ code: "LO_HTTP_PORT" });
    taken.close();
    context.expect(scene.lightsout).toBe(before);
    context.expect(await scene.call("GET", "/v1/machines")).toMatchObject({ machines: [{ name: "gpu" }, {}, {}] });
    await scene.call("POST", "/v1/freeze", { reason: "still here" });
  });

  test("can change a BMC's password and the listen address", async (context) => {
    const scene = await startScene(context, { watch: false });
    const first = scene.lightsout.url;
    const changed = await scene.reload(() => ({ http: { listen: "[::1]:0" } }), { LAB_BMC_PASSWORD: "wrong" });
    context.expect(changed).toEqual(["changes gpu", "changes http"]);
    context.expect(scene.lightsout.url).toMatch(/^http:\/\/\[::1\]:\d+$/);
    await scene.until("the first address is let go", () =>
      fetch(`${first}/healthz`).then(
        () => false,
        () => true,
      ),
    );
    // The list shows the last reading until the new password has been tried.
    await scene.until("the BMC refuses the new password", async () => {
      const { machines } = await scene.call<{ machines: { power: string }[] }>("GET", "/v1/machines");
      return machines[0]?.power !== "On";
    });
    await scene.reload(() => ({}));
    await scene.until("the BMC is read again", async () => {
      const now = await scene.call<{ machines: { power: string }[] }>("GET", "/v1/machines");
      return now.machines[0]?.power === "On";
    });
  });
});
