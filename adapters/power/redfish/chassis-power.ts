import { type Clock, minuteMs } from "#events";
import type { Life } from "../driver.ts";
import { type Fields, links, text } from "../fields.ts";
import type { PowerStatus } from "../port.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { optional } from "./optional.ts";

/** Checks a system's power state against its chassis. Only Off costs a request. */
export type ChassisCheck = (status: PowerStatus, client: Client, service: Service, signal?: AbortSignal) => Promise<PowerStatus>;

/** How long a chassis may take to follow its system. After that, the machine's own response or silence decides. */
const followMs = minuteMs;

/** The values of ChassisType for a box that loses power with its machine, unlike an enclosure or the BMC's own board. */
const ownBoxes: readonly (string | undefined)[] = [undefined, "RackMount", "StandAlone", "Blade", "Sled", "Cartridge"];

const showsPower = (chassis: Fields): boolean =>
  text(chassis, "PowerState") !== undefined &&
  ownBoxes.includes(text(chassis, "ChassisType")) &&
  links(chassis, "Links", "ComputerSystems").length <= 1;

/** The PowerState of the machine's own chassis; `undefined` if the BMC has no such chassis. */
async function readChassisPower(client: Client, service: Service, signal?: AbortSignal): Promise<string | undefined> {
  const read = optional(client.withProof(service.system), signal);
  let chassis = await read.one(service.chassis);
  // The system may link to a chassis that does not exist.
  if (Object.keys(chassis).length === 0) chassis = await read.one((await read.members(service.allChassis))[0]);
  if (showsPower(chassis)) return text(chassis, "PowerState");
  return read.isIncomplete() || showsPower(service.enclosure) ? "unreadable" : undefined;
}

/** OpenBMC's x86-power-control reports the system Off when it begins to hold the button. Only the chassis follows the power-good signal. */
export function createChassisCheck(clock: Clock, life: Life | undefined): ChassisCheck {
  let differsSince: number | undefined;
  return async (status, client, service, signal) => {
    const needsChassis = status.state === "off" && service.isOpenBmc && service.others.length === 0;
    const power = needsChassis ? await readChassisPower(client, service, signal) : undefined;
    if (power === undefined || power === "Off") {
      differsSince = undefined;
      return status;
    }
    differsSince ??= clock.mono();
    const isOverdue = clock.mono() - differsSince >= followMs;
    const sign = isOverdue ? await life?.(signal).catch(() => undefined) : undefined;
    const conflict = `the system reads Off, but its chassis is ${power}`;
    // After a force-off without effect, the system reads Off until the BMC restarts. The machine must be able to return to service.
    if (power === "On" && sign?.answered) {
      const todo = "The BMC could not press the power button, and may ignore further requests: restart or update the BMC";
      return { state: "on", contradicted: true, raw: `on (${sign.seen}; ${conflict})`, todo };
    }
    return {
      state: "unknown",
      // A silent machine seems off, so that it can still be powered on.
      ...(isOverdue && !sign?.answered && !signal?.aborted && { seems: "off" }),
      contradicted: true,
      raw: `unknown (${conflict})`,
      todo: "Check whether the machine still has power. If it does, the BMC cannot press its power button: restart or update the BMC",
    };
  };
}
