import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { noResolver } from "#config/wire/endpoints.ts";
import { lastNodeRecord } from "#functions/shared/records/control-plane.ts";
import { type Site, startSite } from "./site.ts";

const one = ["cp-1", "w-1"];
const automatic = { guards: { quorumLoss: "power-cycle" } };
const plane = ({ world }: Site) => world.machine("cp-1");
const questions = async ({ running }: Site) => (await running.worker.runs.open()).filter(({ status }) => status === "asking");

async function readinessOf({ json }: Site, machine = "cp-1"): Promise<string> {
  const { code, state } = (await json(`why ${machine}`)).readiness;
  return `${state} ${code ?? ""}`.trim();
}

/** Hangs cp-1, and returns what Lightsout does about it. */
async function outcomeOfHang(site: Site): Promise<string> {
  plane(site).hang();
  await site.pass(6);
  if (plane(site).did.off > 0) return "recover";
  return (await questions(site)).length > 0 ? "ask" : "blocked";
}

const addPet = (world) => world.machine("cp-1").pods.push({ name: "db-0", irreplaceable: "pet" });
const behindLoadBalancer = (world) => Object.assign(world.machine("w-1").system.faults, { loadBalancer: "192.0.2.250" });

test.for([
  ["a pet pod", "ask pet", { before: addPet }],
  ["node-lost paused", "recover", { command: "functions pause node-lost" }],
  ["control-plane-lost paused", "blocked paused", { command: "functions pause control-plane-lost" }],
  ["a worker behind a load balancer", "ask few-control-planes", { before: behindLoadBalancer }],
  ["a third member that is not listed", "blocked few-control-planes", { names: ["cp-1", "cp-2", "cp-3", "w-1"], unlisted: ["cp-3"] }],
])("with %s, a control plane is predicted as %s, and that happens", async ([, expected, { command, ...options }]) => {
  const site = await startSite({ names: one, ofSite: automatic, ...options });
  if (command) await site.cli(command);
  expect(await readinessOf(site)).toBe(expected);
  expect(await outcomeOfHang(site)).toBe(expected.split(" ")[0]);
});

test("no recovery is promised for a control plane while a mass failure keeps another one down", async () => {
  const site = await startSite({ ofSite: automatic });
  for (const name of ["cp-3", "w-1"]) site.world.machine(name).hang();
  await site.pass(6);
  expect(await readinessOf(site)).toBe("unknown storm");
});

test("a maintenance mark on the only control plane needs approval", async () => {
  const site = await startSite({ names: one, ofSite: automatic });
  plane(site).node.unschedulable = true;
  await site.pass(1);
  expect(await readinessOf(site)).toBe("ask maintenance");
});

test("a record without pets, as 0.6.0 wrote it, needs approval, and the approval lets the recovery continue", async () => {
  const site = await startSite({ names: one, ofSite: automatic });
  plane(site).hang();
  await site.pass(1);
  await lastNodeRecord.change(site.running.worker.runtime.store, "cp-1", ({ pets: _, ...older }) => older);
  await site.pass(5);
  expect(await questions(site)).toMatchObject([{ reason: expect.stringContaining("so it may run pets") }]);
  expect(plane(site).did.off).toBe(0);
  await site.cli("approve cp-1 --yes");
  await site.pass(6);
  expect(plane(site).did.off).toBe(1);
  expect(await lastNodeRecord.get(site.running.worker.runtime.store, "cp-1")).toMatchObject({ pets: [] });
});

/** A site whose kubeconfig has the address of cp-1. The fake cluster never connects to it. */
async function startWithKubeconfig(options = {}) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const kubeconfig = join(folder, "kubeconfig");
  const setServer = (server: string) => {
    const lists = { clusters: [{ name: "a", cluster: { server } }], contexts: [{ name: "a", context: { cluster: "a" } }] };
    writeFileSync(kubeconfig, JSON.stringify({ ...lists, "current-context": "a" }));
  };
  setServer("https://192.0.2.10:6443");
  return { ...(await startSite({ ...options, ofSite: { ...automatic, cluster: { kubeconfig } }, resolver: noResolver })), setServer };
}

test("the one of three control planes that the kubeconfig names is not protected, until the kubeconfig changes", async () => {
  const site = await startWithKubeconfig();
  const { problems, unprotected } = await site.status();
  expect(unprotected).toMatchObject([{ state: "blocked", code: "dependency", class: "fault", machines: ["cp-1"] }]);
  expect(problems).toMatchObject([{ id: "dependency/api-cp-1", machines: ["cp-1"], hands: expect.stringContaining("virtual IP") }]);
  site.setServer("https://192.0.2.100:6443");
  await site.pass(6);
  expect(await site.status()).toMatchObject({ ok: true, unprotected: [] });
});

test("the only control plane is protected, although the kubeconfig names it", async () => {
  const site = await startWithKubeconfig({ names: one });
  expect(await site.status()).toMatchObject({ ok: true, problems: [], unprotected: [] });
  expect(await outcomeOfHang(site)).toBe("recover");
});

test("the drill of a control plane is not the first advice while another is down", async () => {
  const site = await startSite();
  plane(site).bmc.identity = { firmware: "2.0" };
  site.world.machine("cp-2").sickness.begin("dead-kubelet");
  await site.pass(15);
  const entry = (await site.status()).problems.find(({ id }) => id === "unprotected/drill-lapsed");
  expect(entry).toMatchObject({
    hands: "Bring cp-2 back first, then drill cp-1",
    commands: ["lightsout why cp-2", "lightsout drill cp-1"],
  });
});

test("no second drill is advised while the first is open", async () => {
  const site = await startSite();
  plane(site).bmc.identity = { firmware: "2.0" };
  await site.pass(15);
  await site.cli("drill cp-1");
  await site.pass(5);
  const entry = (await site.status()).problems.find(({ id }) => id === "unprotected/drill-lapsed");
  expect(entry.commands).toEqual([expect.stringMatching(/^lightsout show /)]);
});
