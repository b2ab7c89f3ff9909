// @module-tag peer

import { expect, test } from "vitest";
import { startScene } from "#test/e2e/lab.ts";
import { findChromium, startChromium } from "./chromium.ts";
import { expectUsable, openPage, phone, sees } from "./dashboard.ts";

const chromium = findChromium();
const machines = [4, 2].map((gpus) => ({ name: `gpu-${gpus}`, gpus, model: "Box", bootMs: 15_000, bmc: "ipmi" }));

test.skipIf(!chromium)("on a phone, the capacity page shows each machine's GPUs, and why it is awake", async (context) => {
  const change = (config) => Object.assign(config, { pools: { gpu: { scale: {} } } });
  const { lightsout, rack } = await startScene(context, { machines, change });
  await lightsout.ports.cluster.settle("gpu-4", { labels: { "nvidia.com/gpu.product": "Tesla-T4" }, taints: {} });
  rack.kube.addPod({ name: "train", node: "gpu-4", owner: "Job", requests: { "nvidia.com/gpu": "3" } });
  await lightsout.worker.accept({ type: "sleep-requested", data: { machine: "gpu-2" }, origin: "operator", source: "test" });
  const browser = await startChromium(chromium);
  context.onTestFinished(() => browser.close());
  const page = await openPage(browser, `${lightsout.url}/#/capacity`, phone);
  for (const text of ["Tesla-T4: 3 of 4 in use, 0 asleep", "0 of 2 in use, 2 asleep", "it runs default/train"]) await sees(page, text);
  const rowOf = (hasText: string) => page.locator("li", { hasText }).innerText();
  expect(await rowOf("gpu-4 is awake")).toMatch(/it runs default\/train.*Tesla-T4\s+3 of 4 GPUs in use/s);
  expect(await rowOf("gpu-2 is asleep")).toMatch(/Unknown model\s+2 GPUs/);
  await expectUsable(page);
});
