import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "#config/load.ts";
import { startServing } from "#config/serve/live-reload.ts";
import { watchConfig } from "#config/serve/watch-config.ts";
import { createRack } from "#test/lab/rack.ts";
import { memoryFolder } from "#test/memory-folder.ts";
import { written } from "./lab.ts";

test("a ConfigMap whose link is swapped proposes its version, and then a changed patch", async () => {
  const folder = memoryFolder("lightsout-proposals-");
  const rack = await createRack({ machines: [{ name: "w-1", bmc: "none", model: "Box", bootMs: 15_000 }], scale: 20, lostAfterMs: 25_000 });
  let revision = 0;
  /** As the kubelet does it: each file is a link into `..data`, and only that link is replaced. */
  const deliver = (version: string, patch: string) => {
    const text = written(rack, `{ embedded: { path: ${join(folder, "lab.db")} } }`, (config) => {
      config.talos = { version, talosconfig: "./talosconfig", base: { worker: "./worker.yaml" } };
      config.upgrade = { propose: true };
      config.machines[0].talos = { ...rack.declared("w-1"), patches: ["./patch.yaml"] };
    });
    revision += 1;
    mkdirSync(join(folder, `..${revision}`));
    const files = { "lightsout.yaml": text, "patch.yaml": patch, "worker.yaml": rack.base("worker"), talosconfig: rack.talosconfig };
    for (const [name, content] of Object.entries(files)) {
      writeFileSync(join(folder, `..${revision}`, name), content);
      if (revision === 1) symlinkSync(`..data/${name}`, join(folder, name));
    }
    symlinkSync(`..${revision}`, join(folder, "..data_tmp"));
    renameSync(join(folder, "..data_tmp"), join(folder, "..data"));
  };
  const sysctl = (value: number) => `machine: { sysctls: { vm.swappiness: "${value}" } }`;
  deliver("v1.13.9", sysctl(1));
  const file = join(folder, "lightsout.yaml");
  const log = { fact: () => undefined, note: () => undefined };
  const options = { log, clock: rack.clock, osAddress: rack.osAddress, kubeconfigText: rack.kubeconfig };
  const serving = await startServing(loadConfig(file, { env: {} }).config, options);
  const stop = watchConfig(file, serving, { log, everyMs: 50 });
  onTestFinished(async () => {
    await stop();
    await serving.close();
    await rack.close();
    rmSync(folder, { recursive: true, force: true });
  });
  const asksOnly = (text: string) =>
    vi.waitFor(
      async () => {
        const { questions } = await (await fetch(`${serving.lightsout.url}/v1/questions`)).json();
        expect(questions.map((one) => JSON.stringify(one))).toEqual([expect.stringContaining(text)]);
      },
      { timeout: 30_000, interval: 100 },
    );

  deliver("v1.13.10", sysctl(1));
  await asksOnly("Upgrade w-1 to Talos v1.13.10?");
  deliver("v1.13.9", sysctl(17));
  await asksOnly("vm.swappiness");
  deliver("v1.13.9", sysctl(4711));
  await asksOnly("4711");
});
