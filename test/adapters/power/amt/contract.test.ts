import { powerContract, powerFaultContract } from "#test/contracts/power.ts";
import { makeRig } from "./rig.ts";

const make = (power: "on" | "off") => makeRig({ power });
const differs = { hidesFirmwareUpdates: true, logsNoPower: true } as const;
powerContract("amt", make, differs);
powerFaultContract("amt", make, differs);
