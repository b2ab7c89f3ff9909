import { expect, test } from "vitest";
import { adviceForParked } from "#events/attention/machine-runs.ts";
import { commandText } from "#events/problems/command.ts";

const half = { kind: "half-installed", machine: "w-1" };

test.for([
  ["has begun an installation", [half], "lightsout resume r1 abandon --confirm w-1"],
  ["has inherited one", [{ ...half, run: "r0" }], "lightsout resume r1 abandon"],
  ["installs nothing", [], "lightsout resume r1 abandon"],
])("a parked run that %s offers the command that abandons it", ([, obligations, text]) => {
  expect(commandText(adviceForParked({ key: "w-1", run: "r1", step: "power on", obligations }).commands.at(-1))).toBe(text);
});
