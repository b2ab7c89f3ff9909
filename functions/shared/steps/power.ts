import type { PowerStatus } from "#adapters/power/port.ts";
import { type Act, backstop, type Duration, humanDuration, milliseconds, type Observation, type Step } from "#events";
import type { Ports, PublicPorts } from "../define/define.ts";
import { bootTimeout } from "../probes/lost.ts";
import { powerOffStep } from "../rules/journals.ts";
import { wakesOnly } from "../rules/ways.ts";

type Power = Pick<PublicPorts, "power">;

/**
 * How long a power request may take to show in the power state. The slowest seen: 46 s until on (HPE Cray EX235a), 60 s until settled
 * (iDRAC10). With 5 s for the gate and 20 s for the request, the runtime demands that `settle` is at least 85 s.
 */
const latency: Duration = "60s";
const settle: Duration = "90s";

async function seen(machine: string, want: "on" | "off", ports: Power, signal: AbortSignal): Promise<Observation> {
  return judged(await ports.power.of(machine).state(signal), want);
}

function judged({ raw, state, seems, suspended }: PowerStatus, want: "on" | "off"): Observation {
  const looks = seems ?? state;
  const is = looks === "unknown" ? "cannot-tell" : looks === want && !suspended ? "done" : "not-done";
  return { is, seen: `power ${raw}` };
}

/**
 * Powers a machine on. A machine that still seems off afterwards may be starting with a loose wire on its power LED, and a second press
 * of its button would power it off. An operator's earlier `attest` is no evidence either. Both cases are `cannot-tell`, except with
 * Wake-on-LAN: a running machine ignores the packets.
 * @example
 * await step.act("power on", powerOn(machine, ports));
 */
export function powerOn(machine: string, ports: Power & Partial<Pick<PublicPorts, "inventory">>): Act {
  const { inventory } = ports;
  const isWoken = inventory !== undefined && wakesOnly(inventory.machine(machine));
  return {
    machine,
    verb: "power-on",
    before: (signal) => seen(machine, "on", ports, signal),
    async observe(signal) {
      const status = await ports.power.of(machine).state(signal);
      const mayStart = !isWoken && (status.seems || status.attested);
      return judged(mayStart ? { state: "unknown", raw: status.raw } : status, "on");
    },
    perform: async (permit) => (await ports.power.of(machine).on(permit)).answer,
    latency,
    // With Wake-on-LAN, only a response from the machine shows that it is on, and that takes a whole boot.
    settle: isWoken ? bootTimeout(machine, { inventory }) : settle,
    readTimeout: backstop,
    undo: `lightsout power on ${machine}`,
  };
}

/**
 * Waits until a machine has been off for long enough, counted from the outcome of the action that powered it off.
 * @example
 * await step.act("power off", forceOff(machine, ports));
 * await stayOff(machine, step, ports);
 */
export const stayOff = (machine: string, step: Step, { inventory }: Pick<PublicPorts, "inventory">, act = powerOffStep): Promise<void> =>
  step.sleep("let it be off long enough", inventory.machine(machine).offFor, { since: act });

/** Waits until a machine that an earlier run has switched off has been off for long enough. */
export async function stayOffSince(machine: string, step: Step, ports: Ports): Promise<void> {
  const left = await step.read("how long it must stay off", async () => {
    const ago = await ports.history.cutAgo(machine);
    return ago === undefined ? 0 : Math.max(0, milliseconds(ports.inventory.machine(machine).offFor) - Math.max(0, ago));
  });
  if (left > 0) await step.sleep("let it be off long enough", `${left}ms`);
}

/**
 * Cuts the power.
 * @example
 * await step.act("power off", forceOff(machine, ports));
 */
export const forceOff = (machine: string, ports: Power): Act => ({
  machine,
  verb: "force-off",
  observe: (signal) => seen(machine, "off", ports, signal),
  perform: async (permit) => (await ports.power.of(machine).off(permit, "hard")).answer,
  latency,
  settle,
  readTimeout: backstop,
  undo: `lightsout power on ${machine}`,
});

/** Asks the operating system to shut down. If the machine is still on after `within`, an operator is asked what to do. */
export const gracefulOff = (machine: string, ports: Power, within: Duration = "5m"): Act => ({
  machine,
  verb: "power-off",
  before: (signal) => seen(machine, "off", ports, signal),
  observe: async (signal) => {
    const now = await seen(machine, "off", ports, signal);
    return now.is === "done"
      ? now
      : { is: "cannot-tell", seen: `still ${now.seen} after the shutdown request (timeout ${humanDuration(milliseconds(within))})` };
  },
  perform: async (permit) => (await ports.power.of(machine).off(permit, "graceful")).answer,
  settle: within,
  every: "5s",
  readTimeout: backstop,
  undo: `lightsout power on ${machine}`,
});
