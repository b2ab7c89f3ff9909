// What becomes of a request, by its sender and by the machine's earlier state. All cases run at once, each on its own machine.
import { expect, test } from "vitest";
import { loadFunctions } from "#config/wire/functions.ts";
import { createRecords } from "#events";
import * as lo from "#functions/mod.ts";
import { overrides } from "#test/docs/senders.ts";
import { lost, type Rig, startRig } from "../rig.ts";

const requests = { restart: lo.powerCycle, powerOff: lo.powerOffRequested, powerOn: lo.powerOnRequested };
const schema = lo.z.object({ machine: lo.z.string(), request: lo.z.string() });
const own = (id: string, origin, handler) =>
  lo.defineFunction({ id, apiVersion: 2, on: lo.defineEvent(id, { origin, schema, key: ({ machine }) => machine }) }, handler);
const call = async ({ event: { data }, step }) => void (await step[data.request]("request", data.machine));
const emit = ({ event: { data }, step }) => step.emit("request", requests[data.request], { machine: data.machine });
const functions = [own("alert", "external", call), own("forward", "external", emit), own("command", "operator", call)];

const accept = (rig: Rig, machine: string, request: string, more: object) =>
  rig.worker.accept({ type: requests[request].type, data: { machine }, origin: "operator", source: "test", ...more });
const senders = {
  // These come first and one by one, because a recovery stops if another machine goes down with its own.
  Lightsout: async (rig, machine) => rig.ended(await lost(rig, machine)),
  you: (rig, machine, request) => accept(rig, machine, request, { actor: "alice" }),
  "a plan that you approved": (rig, machine, request) =>
    rig.runtime.bus.publish(
      requests[request],
      { machine },
      { id: machine, source: "test", provenance: { lsauto: true, lsapproved: true } },
    ),
  "a function on your command": (rig, machine, request) => rig.say("command", { machine, request }),
  "a function on an alert": (rig, machine, request) => rig.say("alert", { machine, request }, { origin: "external" }),
  "a function's step on your external event": (rig, machine, request) => rig.say("alert", { machine, request }),
  "a function's emit on your external event": (rig, machine, request) => rig.say("forward", { machine, request }),
  "a program": (rig, machine, request) => accept(rig, machine, request, { actor: "ci", isProgram: true }),
};
/** These senders do not use the power commands. */
const onlyRestart = ["a plan that you approved", "Lightsout"];
const states = {
  untouched: async () => undefined,
  "your power on": (rig, machine) => senders.you(rig, machine, "powerOn"),
  "your power off": (rig, machine) => senders.you(rig, machine, "powerOff"),
  "a function's power off": (rig, machine) => senders["a function on an alert"](rig, machine, "powerOff"),
  held: (rig, machine) => rig.say("hold-requested", { scope: "machine", name: machine, reason: "repair" }),
};
const cases = Object.keys(senders)
  .flatMap((sender) => Object.keys(requests).flatMap((request) => Object.keys(states).map((state) => ({ sender, request, state }))))
  .filter(({ request, sender }) => request === "restart" || !onlyRestart.includes(sender))
  .map((one, index) => ({ ...one, machine: `m-${index}` }));

/** The end of the machine's last run, and what that run has reserved. */
async function verdictOn(rig: Rig, { machine, request, sender }): Promise<string> {
  const { type } = sender === "Lightsout" ? lo.nodeLost : requests[request];
  const { outcome, run } = (await rig.runsOf(machine)).findLast(({ event }) => event.type === type);
  const records = await createRecords(rig.runtime.store.kv, "reservations").all();
  const used = records.flatMap(({ key, value }) => value.uses.filter((use) => use.run === run).map((use) => [lo.decodeToken(key), use]));
  const names = used.map(([key, use]) => (key.startsWith("machine/") ? (use.isBySite ? "machine*" : "machine") : key.split("/")[0]));
  return [outcome.status, ...names.toSorted()].join(" ");
}

test("the verdict for each sender, request and earlier state", async () => {
  const rig = await startRig({
    machines: cases.map(({ machine }) => machine),
    functions: [...(await loadFunctions(undefined)), ...functions],
    budget: { perMachine: ["9/6h"], fleet: "999/24h" },
  });
  Object.assign(rig.world.policy, { upgrade: { ...rig.world.policy.upgrade, maxUnavailable: cases.length } });
  for (const { machine, state } of cases) await states[state](rig, machine);
  await rig.clock.sleep(5 * 60_000);
  for (const { machine, request, sender } of cases) await senders[sender](rig, machine, request);
  await rig.clock.sleep(5 * 60_000);

  const lines = [`sender, request: ${Object.keys(states).join(" | ")}`];
  for (const [row, cells] of Map.groupBy(cases, ({ request, sender }) => `${sender}, ${request}`))
    lines.push(`${row}: ${(await Promise.all(cells.map((cell) => verdictOn(rig, cell)))).join(" | ")}`);
  // `machine*` is a use of the machine's budget that leaves its last recovery alone.
  expect(lines.join("\n")).toMatchInlineSnapshot(`
    "sender, request: untouched | your power on | your power off | a function's power off | held
    Lightsout, restart: ok fleet machine recoveries | ok fleet machine recoveries | refused | refused | refused
    you, restart: ok | ok | ok | ok | refused
    you, powerOff: ok | ok | ok | ok | refused
    you, powerOn: ok | ok | ok | ok | refused
    a plan that you approved, restart: ok | ok | refused | refused | refused
    a function on your command, restart: ok | ok | refused | refused | refused
    a function on your command, powerOff: ok | ok | ok | ok | refused
    a function on your command, powerOn: ok | ok | refused | ok | refused
    a function on an alert, restart: ok fleet-functions machine* turns | ok fleet-functions machine* turns | refused | refused | refused
    a function on an alert, powerOff: ok fleet-functions machine* | ok fleet-functions machine* | ok | ok | refused
    a function on an alert, powerOn: ok | ok | refused | ok | refused
    a function's step on your external event, restart: ok fleet-functions machine* turns | ok fleet-functions machine* turns | refused | refused | refused
    a function's step on your external event, powerOff: ok fleet-functions machine* | ok fleet-functions machine* | ok | ok | refused
    a function's step on your external event, powerOn: ok | ok | refused | ok | refused
    a function's emit on your external event, restart: ok turns | ok turns | refused | ok turns | refused
    a function's emit on your external event, powerOff: ok | ok | ok | ok | refused
    a function's emit on your external event, powerOn: ok | ok | refused | ok | refused
    a program, restart: ok fleet-programs machine* turns | ok fleet-programs machine* turns | refused | refused | refused
    a program, powerOff: ok fleet-programs machine* | ok fleet-programs machine* | ok | ok | refused
    a program, powerOn: ok | ok | ok | ok | refused"
  `);

  const examples = { person: "you", lightsout: "Lightsout", function: "a function on an alert", program: "a program" };
  for (const [state, row] of Object.entries(overrides)) {
    for (const [column, sender] of Object.entries(examples)) {
      const request = column === "lightsout" ? "restart" : state === "your power on" ? "powerOff" : "powerOn";
      const cell = cases.find((one) => one.sender === sender && one.request === request && one.state === state);
      expect((await verdictOn(rig, cell)).startsWith("ok"), `the manual on ${sender} and ${state}`).toBe(row[column]);
    }
  }
});
