// @module-tag peer

import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, type TestContext, test } from "vitest";
import { renderProblem } from "#events";
import { startScene } from "#test/e2e/lab.ts";
import { findChromium, startChromium } from "./chromium.ts";
import { button, expectUsable, openPage, phone, sees } from "./dashboard.ts";

const chromium = findChromium();
const box = { model: "Box", bootMs: 15_000, bmc: "ipmi" } as const;
const machines = [
  { ...box, name: "gpu-01", gpus: 2 },
  { ...box, name: "gpu-02", gpus: 2 },
  { ...box, name: "mini-01", bmc: "none" as const },
  { ...box, name: "mini-02", bmc: "none" as const },
];

const cardOf = (page: Page, machine: string) => page.getByRole("region", { name: `${machine} is down` });

async function expectOnFirstScreen(element: Locator) {
  const { height, y } = await element.boundingBox();
  expect(y + height).toBeLessThanOrEqual((await element.page().locator(".tabs").boundingBox()).y);
}

describe.skipIf(!chromium)("the dashboard during a failure, on a phone", () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await startChromium(chromium);
  });
  afterAll(() => browser.close());

  /** Makes a machine with a database hang. */
  async function hang(context: TestContext, machine: string, keys: object = {}) {
    const scene = await startScene(context, { machines, change: (config) => Object.assign(config, keys) });
    scene.rack.kube.addPod({ name: "postgres-0", node: machine, owner: "StatefulSet" });
    scene.host(machine).faults.hang = true;
    const page = await openPage(browser, scene.lightsout.url, phone);
    const card = cardOf(page, machine);
    await card.getByText("default/postgres-0").waitFor();
    return { scene, page, card };
  }

  test("machines that are down come before drift, with a countdown and a button", async (context) => {
    const { card, page, scene } = await hang(context, "gpu-01", { patience: "1h", pools: { gpu: { talos: { version: "v1.13.3" } } } });
    await sees(page, "Version drift");
    const what = "gpu-01, gpu-02 run Talos v1.13.9, newer than the declared v1.13.3";
    const drift = { what, subject: "talos-ahead/v1.13.3", machines: ["gpu-01", "gpu-02"], commands: [] };
    await scene.lightsout.worker.runtime.attention.raise(renderProblem({ ...drift, kind: "drift", severity: "normal" }));
    for (const text of [what, "gpu-01 is down.", /Grace period ends in \d/, /^2 GPUs$/]) await sees(page, text);
    expect(await page.getByText("v1.13.3").count()).toBe(1);
    await expectOnFirstScreen(card);
    await expectUsable(page);
    const topOf = async (name: RegExp) => (await page.getByRole("heading", { name }).boundingBox()).y;
    expect(await topOf(/^\d+ machines/)).toBeLessThan(await topOf(/^Recent activity/));

    scene.host("gpu-02").faults.hang = true;
    await sees(page, "gpu-01 and gpu-02 are down.");
    await page.locator(".say", { hasText: "Recovery is paused" }).waitFor();
    // A guard's objection must not hide a warning.
    const warning = "default/Deployment/model may be crashing its machines";
    const verdicts = [{ guard: "budget", says: "ask", reason: "it was restarted twice" }];
    const plan = [{ warnings: [warning], steps: [{ step: "cordon", verdicts }] }];
    await page.route(/plan=true/, (route) => route.fulfill({ json: { plan } }), { times: 1 });
    await cardOf(page, "gpu-02").getByRole("button", { name: "Recover" }).tap();
    for (const text of [warning, "Would ask: it was restarted twice"]) await sees(page, text);
    await page.keyboard.press("Escape");

    await cardOf(page, "gpu-02").getByRole("button", { name: "Recover" }).tap();
    await page.locator("dialog").getByRole("button", { name: "Recover" }).tap();
    await page.waitForURL(/#\/runs\//);
    await scene.until("its recovery starts", () => scene.run("gpu-02", "recover"));

    await page.goto(`${scene.lightsout.url}/#/machines/gpu-01`);
    await card.getByText("Show run").tap();
    await sees(page, /This wait ends in .* at the latest/);
  });

  test("confirming that a machine is unplugged needs its name, and the pages follow its workload", async (context) => {
    const { card, page, scene } = await hang(context, "mini-01");
    await sees(page, "unplug every power cord");
    await expectOnFirstScreen(card);
    await expectUsable(page);
    await button(page, "Confirm power is off").tap();
    const confirm = page.locator("dialog").getByRole("button", { name: "Confirm power is off" });
    const name = page.getByLabel("Type “mini-01”");
    for (const wrong of ["", "mini-02"]) {
      await name.fill(wrong);
      await name.press("Enter");
      expect(await confirm.isDisabled()).toBe(true);
    }
    expect(await scene.call("GET", "/v1/machines/mini-01/why")).not.toHaveProperty("attested");
    await name.fill("mini-01");
    await confirm.tap();
    await card.getByText("plug it in and power it on").waitFor();
    await card.getByText("None", { exact: true }).waitFor();
    expect(scene.tainted("mini-01")).toBe(true);

    const downtime = /default\/StatefulSet\/postgres was down for \d.*, and became Ready on gpu-01/;
    await scene.until("the report has the downtime", async () => downtime.test(JSON.stringify(await scene.call("GET", "/v1/report"))));
    for (const view of ["machines/mini-01", "report"]) {
      await page.goto("about:blank");
      await page.goto(`${scene.lightsout.url}/#/${view}`);
      await sees(page, downtime);
    }
    await page.goto(`${scene.lightsout.url}/#/machines/gpu-01`);
    await page
      .locator("section", { hasText: "If it fails" })
      .getByText(/StatefulSet\/postgres\s*Moves after the fence/)
      .waitFor();
  });
});
