import { describe } from "vitest";
import { acting } from "./power/acting.ts";
import { faulty } from "./power/faults.ts";
import { offering } from "./power/offering.ts";
import { permitted } from "./power/permits.ts";
import type { Differences, MakeRig, SimulatedRig } from "./power/rig.ts";
import { waking } from "./power/waking.ts";

/**
 * Tests the `Power` port against one BMC: a simulator or a third-party program. `differs` names the known deviations of that BMC, which
 * change what is expected of the client.
 */
export function powerContract(name: string, make: MakeRig, differs: Differences = {}): void {
  describe(`power contract: ${name}`, () => {
    (differs.cannot?.includes("off") ? waking : acting)(make, differs);
    permitted(make, differs);
    offering(make, differs);
  });
}

/** Tests the `Power` port with faults, which only a simulator can produce. */
export function powerFaultContract(name: string, make: (state: "on" | "off") => Promise<SimulatedRig>, differs: Differences = {}): void {
  describe(`power contract, faults: ${name}`, () => faulty(make, differs));
}
