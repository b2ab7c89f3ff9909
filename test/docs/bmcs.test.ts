import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import { parseConfig } from "#config/load.ts";
import { compose } from "#config/wire/compose.ts";
import { eventually } from "#test/eventually.ts";
import { createRack } from "#test/lab/rack.ts";
import type { RedfishBmc } from "#test/lab/redfish-bmc.ts";
import { shellBlocks } from "./pages.ts";
import { words } from "./transcript.ts";

/** A Lightsout with one server, whose password is in a file. */
async function start() {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-bmcs-"));
  const rack = await createRack({ scale: 20, machines: [{ name: "m1", bmc: "dell", model: "PowerEdge R740", bootMs: 60_000 }] });
  writeFileSync(join(folder, "bmc-password"), rack.env.LAB_BMC_PASSWORD ?? "", { mode: 0o600 });
  const yaml = rack.yaml({ store: "{ embedded: { path: lab.db } }", listen: "127.0.0.1:0" });
  const config = parseConfig(yaml.replaceAll("env:LAB_BMC_PASSWORD", "file:bmc-password"), { file: "lightsout.yaml", folder, env: {} });
  const log = { fact: () => undefined, note: () => undefined };
  const lightsout = await compose(config, { log, clock: rack.clock, osAddress: rack.osAddress, kubeconfigText: rack.kubeconfig });
  onTestFinished(async () => {
    await lightsout.close();
    await rack.close();
    rmSync(folder, { recursive: true });
  });
  const run = async (command = ""): Promise<string> => {
    const lines: string[] = [];
    const say = (line: string) => lines.push(line);
    const never = () => Promise.reject(new Error("not used"));
    const others = { serve: never, demo: never, doctor: never, init: never, schema: never };
    const cli = createCli({ out: say, err: say, env: { LIGHTSOUT_URL: lightsout.url }, terminal: undefined, ...others });
    expect(await cli.run(words(command.trim().replace("<machine>", "m1")).slice(1)), lines.join("\n")).toBe(0);
    return lines.join("\n");
  };
  return { bmc: rack.bmcs.get("m1") as RedfishBmc, folder, run };
}

test("the how-to restarts a hung BMC once", async () => {
  const { bmc, run } = await start();
  await eventually(async () => expect(await run("lightsout machines")).toMatch(/\bon\b/));
  const restarts = (): number => bmc.requests.filter(({ path }) => path.includes("Manager.Reset")).length;
  bmc.intercept = ({ path }) => (restarts() === 0 && path.includes("/Systems") ? { status: 500 } : undefined);
  const [plan, restart] = shellBlocks("docs/how-to/restart-a-bmc.md", "Restart it").join("").split("\n");
  expect([await run(plan), restarts()]).toEqual([expect.stringContaining("over Redfish"), 0]);
  expect([await run(restart), restarts()]).toEqual([expect.stringContaining("responds again"), 1]);
});

test("the how-to ends a rejected login without a reload", async () => {
  const { bmc, folder, run } = await start();
  const [write = "", check] = shellBlocks("docs/how-to/rotate-a-bmc-password.md", "Rotate it");
  bmc.changePassword("n3w $ecret");
  await eventually(async () => expect(await run(check)).toContain("login rejected"));
  execFileSync("sh", ["-ec", write], { cwd: folder, env: { ...process.env, NEW_PASSWORD: "n3w $ecret" } });
  utimesSync(join(folder, "bmc-password"), 1, 1);
  await eventually(async () => expect(await run(check)).not.toContain("login rejected"));
  expect(bmc.sessions()).toBe(1);
});
