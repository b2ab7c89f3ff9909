import { expect, test } from "vitest";
import { machinesAt } from "#config/commands/init/device.ts";
import type { Draft } from "#config/commands/init/file.ts";

test("looking up every device reads each machine once, and sees a changed draft", () => {
  let reads = 0;
  const machines = Array.from({ length: 500 }, (_, index) => ({
    name: `m-${index}`,
    mains: [{ address: "pdu" }, { address: "pdu" }],
    get bmc() {
      reads += 1;
      return { address: `bmc-${index}` };
    },
  }));
  const draft = { config: { machines } };
  const namesAt = (address: string) => machinesAt(draft as unknown as Draft, address).map(({ name }) => name);
  for (const [index, { name }] of machines.entries()) expect(namesAt(`bmc-${index}`)).toEqual([name]);
  expect(namesAt("pdu")).toHaveLength(500);
  expect(reads).toBe(500);
  draft.config = { machines: machines.slice(1) };
  expect(namesAt("bmc-0")).toEqual([]);
});
