import { expect, test } from "vitest";
import { defineEvent, defineFunction, proveReturned, z } from "#functions/mod.ts";
import { readySteps } from "#functions/shared/rules/journals.ts";
import { startRig } from "../../rig.ts";

const restarted = defineEvent("restarted", {
  origin: "external",
  schema: z.object({ machine: z.string() }),
  key: ({ machine }) => machine,
});

/** Steps that replay the result that release 0.4.0 recorded for a Ready Node. */
const withOldResult = (step) => ({
  ...step,
  until: (name, probe, options) => step.until(name, name === readySteps.returned ? async () => ({ ready: true, gpus: 0 }) : probe, options),
});

test.for([
  ["checks Talos with its port", ["talos"], (step) => step, "failed"],
  ["works without the Talos port", [], (step) => step, "ok"],
  ["adds no check to a run that passed it under an earlier release", ["talos"], withOldResult, "ok"],
])("in a site's own function, proveReturned %s", async ([, more, stepsOf, status]) => {
  const own = defineFunction({ id: "own", on: restarted, uses: ["inventory", "cluster", ...more], timeout: "1h" }, ({ step, ports }) =>
    proveReturned("w", stepsOf(step), ports, "w-boot-1"),
  );
  const rig = await startRig({ machines: ["w"], functions: [own] });
  rig.world.machine("w").system.configuration += "unconfiguredExtension: nut-client\n";
  rig.world.machine("w").goDown("firmware");
  expect(await rig.ended(await rig.say("restarted", { machine: "w" }))).toBe(status);
});
