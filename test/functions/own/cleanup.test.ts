// What a function may still do after an operator has cancelled its child run.
import { expect, test } from "vitest";
import * as lo from "#functions/mod.ts";
import { crashEverywhere, createFakeWorld } from "#functions/testing/mod.ts";
import { loadOwnFunction } from "#test/releases/own-function.ts";
import { lastOf, untouched } from "../rig.ts";
import { machine, own, startOwn } from "./own-rig.ts";

const pods = [{ name: "db-0", owner: "StatefulSet/db", blockedBy: "db" }];
const quietRestart = await loadOwnFunction("0.6.0", "quiet-restart");

async function cancelRestart(...functions) {
  const { box, open, rig, send } = await startOwn(functions);
  box.pods = [...pods];
  const run = await send();
  await rig.until("the drain begins", () => box.node.unschedulable);
  await rig.say("run-cancel-requested", { run: await open("power-cycle") });
  return { rig, run, box, status: await rig.ended(run), lines: await rig.lines(run) };
}
const afterCancel = (cleanUp) =>
  own("own", async ({ step }) => {
    await step.restart("restart", machine).catch((error) => cleanUp(step, error));
  });

test("a function of 0.6.0 cleans up in finally", async () => {
  const { box, lines, status } = await cancelRestart(quietRestart);
  expect([status, box.did.off, box.node.unschedulable]).toEqual(["cancelled", 0, false]);
  expect(lines.slice(-2)).toEqual(['done "end the silence" "ended"', expect.stringContaining("by alice (while it waited for the restart")]);
});

test("further requests and long waits throw the same error, and the cleanup continues", async () => {
  const other = { machine: "gpu-01" };
  const spec = afterCancel(async (step, cancellation) => {
    const refused = [
      () => step.powerOff("off", other.machine),
      () => step.invoke("upgrade", lo.upgradeRequested, other),
      () => step.emit("reboot", lo.machineRebootRequested, other),
      () => step.emit("next", spec.on, other),
      () => step.approve("ask", { ask: "Continue?", plan: {}, within: "1m" }),
      () => step.sleep("overnight", "8h"),
      ...Array.from({ length: 500 }, (_, index) => () => step.restart(`retry ${index}`, other.machine)),
    ];
    const errors = new Set([cancellation]);
    for (const call of refused) errors.add(await call().catch((error) => error));
    await step.sleep("let the alerts settle", "2m");
    await step.run("count", () => [errors.size, cancellation instanceof lo.RefusedError]);
  });
  const { lines, rig, status } = await cancelRestart(spec);
  expect([status, lines.at(-2), rig.world.machine("gpu-01").did]).toEqual(["cancelled", 'done "count" [1,true]', untouched]);
});

test("a function that the cleanup has started is not cancelled with it", async () => {
  const helper = own("helper", ({ step }) => step.sleep("work", "5m"));
  const cleanUp = (step) => step.emit("tidy", helper.on, { machine }).then(() => step.sleep("pause", "10s"));
  const { rig } = await cancelRestart(afterCancel(cleanUp), helper);
  expect(await rig.ended((await rig.runsOf(machine)).at(-1).run)).toBe("ok");
});

test("the caller of the cancelled function cleans up and is cancelled too", async () => {
  const caller = own("caller", async ({ step }) => {
    await step.invoke("helper", quietRestart.on, { machine }).catch(() => step.run("close the ticket", () => undefined));
    await step.restart("next", "gpu-01");
  });
  const { lines, status } = await cancelRestart(caller, quietRestart);
  expect([status, lines.at(-2)]).toEqual(["cancelled", 'done "close the ticket"']);
});

test("an endless cleanup is stopped", async () => {
  const endless = async (step) => {
    for (let round = 0; ; round += 1) await step.read(`round ${round}`, () => round);
  };
  const { rig, run } = await cancelRestart(afterCancel(endless));
  expect(await lastOf(rig, run)).toMatch(/^finished cancelled: .*too many steps/);
});

test("a cleanup that fails is the function's fault", async () => {
  const { rig, run } = await cancelRestart(afterCancel((step) => step.run("end the silence", () => Promise.reject(new Error("503")))));
  const detail = expect.stringContaining("its cleanup after a cancellation failed: 503");
  expect((await rig.summary(run)).outcome).toMatchObject({ status: "failed", detail, fault: { kind: "error" } });
});

test("the cleanup runs wherever the instance crashes", async () => {
  const scenario = {
    world: (clock) => createFakeWorld(clock, { machines: [{ name: machine, pods }] }),
    ports: ({ ports }) => ({ ...ports }),
    data: { machine },
    async meanwhile(worker, _, clock) {
      await clock.sleep(120_000);
      const { run } = (await worker.runs.open()).find((open) => open.function === "power-cycle");
      await worker.accept({ type: "run-cancel-requested", data: { run }, origin: "operator", source: "test", actor: "sam" });
    },
  };
  const check = ({ journal, status, world }) => {
    const cleanups = journal.filter(({ step }) => step === "end the silence").length;
    expect([status, cleanups, world.machine(machine).did.off]).toEqual(["cancelled", 1, 0]);
  };
  await crashEverywhere(quietRestart, scenario, check, { skipRepeats: true });
});
