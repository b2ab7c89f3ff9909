import { spawnSync } from "node:child_process";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, type TestContext, vi } from "vitest";
import { scaledClock } from "#events/util/clock.ts";
import { createRack } from "#test/lab/rack.ts";
import { memoryFolder } from "#test/memory-folder.ts";
import { readOptions } from "./options.ts";
import { type Lab, runSuite } from "./suite.ts";

// At a higher scale, a stall of one second on a busy host makes an action time out.
const scale = 8;
const flags = "--talosconfig talosconfig --kubeconfig kubeconfig --cluster lab --to v1.13.9 --minutes 2".split(" ");

async function startCluster({ onTestFinished }: TestContext, seed = 1) {
  const clock = scaledClock(scale);
  const box = { bmc: "none", model: "Box", bootMs: 15_000, version: "v1.13.8" } as const;
  const rack = await createRack({
    scale,
    clock,
    seed,
    machines: [
      { ...box, name: "cp1", role: "control-plane" },
      { ...box, name: "w1" },
    ],
  });
  const folder = memoryFolder("lightsout-talos-");
  onTestFinished(async () => {
    await rack.close();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, "talosconfig"), rack.talosconfig, { mode: 0o600 });
  writeFileSync(join(folder, "kubeconfig"), rack.kube.kubeconfig, { mode: 0o600 });
  const osAddress = { cp1: rack.osAddress("cp1"), w1: rack.osAddress("w1") };
  const lab: Lab = {
    programs: {
      init: [join(import.meta.dirname, "lab-init.ts")],
      serve: [join(import.meta.dirname, "../e2e/worker.ts"), "lightsout.yaml"],
      env: {
        NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
        LAB: JSON.stringify({ scale, labNow: clock.now(), wallNow: Date.now(), osAddress }),
      },
    },
    endpointOf: ({ metadata }) => `127.0.0.1:${rack.talos(metadata.name).port}`,
    async hangKubelet(node) {
      rack.talos(node).os.boot.kubeletHangs = true;
    },
  };
  const run = async (...more: string[]) => {
    const said: string[] = [];
    await runSuite(readOptions([...flags, ...more], folder), folder, (line) => said.push(line), lab);
    return said.map((line) => line.split(":")[0]);
  };
  return { folder, lab, run };
}

it.concurrent("passes against the lab", async (context) => {
  const { run } = await startCluster(context);
  expect(await run()).toEqual(["ok init", "ok diff", "ok apply", "ok bad-apply", "ok repair", "ok snapshot", "ok upgrade"]);
});

it.concurrent("runs selected steps, and passes its environment to no child", async (context) => {
  const { lab, run } = await startCluster(context);
  Object.assign(lab, { hangKubelet: undefined });
  vi.stubEnv("NODE_OPTIONS", "--no-such-option");
  context.onTestFinished(() => void vi.unstubAllEnvs());
  expect(await run("--steps", "repair")).toEqual(["ok init", "ok repair"]);
});

it("refuses another cluster before it starts Lightsout", async (context) => {
  const { folder, run } = await startCluster(context);
  const other = await startCluster(context, 100);
  await expect(run("--cluster", "test")).rejects.toThrow('cp1 is in the cluster "lab", not "test"');
  await expect(run("--talosconfig", join(other.folder, "talosconfig"))).rejects.toThrow("Talos on cp1 cannot be read");
  await expect(run("--kubeconfig", join(other.folder, "kubeconfig"))).rejects.toThrow("different boot ids");
  await expect(run("--worker", "cp1")).rejects.toThrow("no worker cp1");
  await expect(run("--to", "1.13.8")).rejects.toThrow("w1 already runs v1.13.8");
  await expect(run("--steps", "dif")).rejects.toThrow('unknown step "dif"');
  expect(readdirSync(folder).toSorted()).toEqual(["kubeconfig", "talosconfig"]);
});

it.each(["--talosconfig", "--kubeconfig", "--cluster"])("requires %s, whatever the environment says", (flag) => {
  const args = [join(import.meta.dirname, "run.ts"), ...flags.toSpliced(flags.indexOf(flag), 2)];
  const env = { TALOSCONFIG: "talosconfig", KUBECONFIG: "kubeconfig" };
  const ended = spawnSync(process.execPath, args, { env, cwd: import.meta.dirname, encoding: "utf8" });
  expect(ended).toMatchObject({ status: 2, stderr: expect.stringContaining(`${flag} is required`) });
});
