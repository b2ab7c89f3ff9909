// A run's decisions expire when its BMC or outlet has been silent for 30 minutes. test/ordinary/technician.test.ts has whole sites.
import { expect, test } from "vitest";
import nodeLost from "#functions/recovery/node-lost.ts";
import { agreeing, machine, tellEverywhere } from "../everywhere.ts";
import { outletOf, pi, server, serves, startFed } from "../power/outlets/mains-site.ts";

const minutes = 60_000;

for (const verb of ["off", "on"] as const)
  tellEverywhere(
    {
      ...{ spec: nodeLost, data: { machine }, where: `whose BMC is silent for 40 minutes before the power-${verb}` },
      ...{ ends: "on", off: 1, on: 1, looks: 1, from: new RegExp(`\\b${verb}\\b`), meanwhile: agreeing },
      only: /append.*(waiting|judged|asked|decided|intent)/,
      prepare(world, clock) {
        const box = world.machine(machine);
        const power = world.ports.power.of(machine);
        const send = power[verb];
        box.hang();
        power[verb] = (...given) => {
          power[verb] = send;
          box.bmc.silent = true;
          void clock.sleep(40 * minutes).then(() => Object.assign(box.bmc, { silent: false }));
          return send(...given);
        };
      },
      verify({ journal }, where) {
        const steps = journal.filter(({ is, step }) => is === "decided" || (is === "intent" && step === `power ${verb}`));
        expect(steps.map(({ is }) => is).join(), where).toMatch(/^decided(,intent)+$/);
      },
    },
    [["honest", "crash"]],
  );

test.for([
  ["a recovery", 10],
  ["a recovery", 35],
  ["a revival", 10],
  ["a revival", 35],
] as const)("%s whose outlet is silent for %i minutes after the cut asks only after a long silence", async ([kind, length]) => {
  const site = await startFed(kind === "a recovery" ? pi : { ...server, outlets: 1 }, "drilled");
  const { agreed, answer, box, clock, lose, order, question, result, sent, until } = site;
  if (kind === "a revival") {
    // The silence that a revival is meant to end does not void its approval.
    box.bmc.silent = true;
    await clock.sleep(35 * minutes);
  }
  const run = await (kind === "a recovery" ? lose() : order("revive-requested"));
  if (kind === "a revival") await question(run).then(() => answer(run, true));
  const [outlet] = site.world.ports.mains.outlets(box.name);
  const { on } = outlet;
  outlet.on = (...given) => {
    outlet.on = on;
    outletOf(box).silent = true;
    return on(...given);
  };
  await until("its outlet fails", () => outletOf(box).silent);
  await clock.sleep(length * minutes);
  outletOf(box).silent = false;
  if (length > 30) expect([await question(run), sent().at(-1)]).toEqual([expect.stringContaining("may be working on"), "mains-off"]);
  expect([await (length > 30 ? agreed : result)(run), serves(box)]).toEqual([expect.stringMatching(/^ok/), true]);
});

test("a repair asks before its power-on if the BMC was silent during its fence", async () => {
  const { agreed, box, clock, order, question, until } = await startFed({}, "drilled");
  box.sickness.begin("dead-kubelet");
  await clock.sleep(3 * minutes);
  const run = await order("repair-requested", { level: "power-cycle" });
  await until("it is off", () => box.power() === "off");
  await clock.sleep(5000);
  box.bmc.silent = true;
  await clock.sleep(40 * minutes);
  box.bmc.silent = false;
  expect([await question(run), box.power()]).toEqual([expect.stringContaining("may be working on"), "off"]);
  expect(await agreed(run)).toMatch(/^ok/);
});
