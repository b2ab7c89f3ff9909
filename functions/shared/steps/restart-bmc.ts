import type { RestartRoute } from "#adapters/power/port.ts";
import {
  type Act,
  answerOrReason,
  DeviceError,
  explain,
  powerFailureOf,
  RefusedError,
  type Step,
  UnsupportedError,
  withTimeout,
} from "#events";
import type { Ports } from "../define/define.ts";
import { askBmc, bmcAnswers } from "../probes/mains.ts";

/** The state of a BMC just before its restart. */
export type BmcBefore = RestartRoute & { readonly isHung: boolean };

/** A BMC that takes longer than this for one reading counts as unresponsive. */
const answerMs = 30_000;
/** How long it may take to find a protocol that can restart the BMC. A plan has less time, because it must answer within one request. */
const routeMs = { run: 60_000, plan: 15_000 };
/** How many readings in a row must succeed, because a BMC that is starting may respond and then fail again. */
const steadyReadings = 3;

const routeOf = (machine: string, { power }: Ports, signal: AbortSignal): Promise<RestartRoute | string> =>
  answerOrReason(async () => {
    const bmc = power.of(machine, "bmc-only");
    if (!bmc.restartRoute) throw new UnsupportedError(machine, "reset-controller", "only Redfish and IPMI can restart a BMC");
    return bmc.restartRoute(signal);
  });

/** Whether the BMC fails to report the power state. Refuses if a restart cannot fix that. */
async function isHung(machine: string, { power }: Ports, signal: AbortSignal): Promise<boolean> {
  try {
    await power.of(machine, "bmc-only").state(withTimeout(signal, answerMs));
    return false;
  } catch (error) {
    if (!(error instanceof DeviceError || error instanceof UnsupportedError)) throw error;
    const { cause } = powerFailureOf(error);
    if (cause !== "login" && cause !== "certificate") return true;
    throw new RefusedError(`A restart would not help the BMC of ${machine}: ${explain(error)}`);
  }
}

/** Finds out how the BMC can be restarted. Returns the reason if it cannot. */
export function checkBmc(machine: string, step: Step, ports: Ports): Promise<BmcBefore | string> {
  const check = async (signal: AbortSignal): Promise<BmcBefore | string> => {
    const inTime = withTimeout(signal, step.self.isPlan ? routeMs.plan : routeMs.run);
    const [hung, route] = await Promise.all([isHung(machine, ports, inTime), routeOf(machine, ports, inTime)]);
    return typeof route === "string" ? route : { ...route, isHung: hung };
  };
  const says = (found: BmcBefore | string): string => (typeof found === "string" ? found : `over ${found.protocol}`);
  return step.read("check how its BMC can be restarted", check, { says });
}

/** The refusal for a firmware update in progress that is visible only over the protocol that would restart the BMC. */
export const flashRefusal = (machine: string, { protocol }: RestartRoute): RefusedError =>
  new RefusedError(`The BMC of ${machine} reports a firmware update over ${protocol}`, { hint: "Wait until the update has ended" });

/**
 * Asks the BMC to restart. `done` only means that it has accepted the request. No reading proves that an unanswered request was not
 * carried out, so run this with one attempt, and check the BMC afterwards.
 */
export function restartController(machine: string, ports: Ports): Act {
  let receipt: string | undefined;
  return {
    machine,
    verb: "reset-controller",
    before: async () => ({ is: "not-done", seen: "not requested yet" }),
    observe: async () =>
      receipt === undefined
        ? { is: "cannot-tell", seen: "the BMC has not confirmed the request" }
        : { is: "done", seen: `accepted: ${receipt}` },
    async perform(permit) {
      try {
        receipt = (await ports.power.of(machine, "bmc-only").resetController(permit)).answer;
        return receipt;
      } catch (cause) {
        if (!(cause instanceof UnsupportedError)) throw cause;
        // A refusal would end the run, but a revival must go on to the outlets.
        throw new DeviceError("LO_BMC_REFUSED", { target: machine, operation: permit.verb, effect: "none" }, cause.message, { cause });
      }
    },
    timeout: "60s",
    settle: "70s",
    mayFail: true,
    undo: "lightsout doctor",
  };
}

/** Waits until the BMC has answered several times in a row, and returns the power state. `undefined` on timeout. */
function untilBmcIsSteady(machine: string, step: Step, ports: Ports): Promise<string | undefined> {
  let inARow = 0;
  const isSteady = async (signal: AbortSignal): Promise<string | undefined> => {
    const status = await askBmc(machine, ports, signal);
    inARow = typeof status === "string" ? 0 : inARow + 1;
    return typeof status !== "string" && inARow >= steadyReadings ? status.state : undefined;
  };
  return step.until("its BMC answers steadily", isSteady, { every: "10s", within: "10m", planned: "unchanged" });
}

/** Restarts the BMC once, and waits for it. `text` says what was observed. */
export async function restartBmc(
  machine: string,
  before: BmcBefore,
  step: Step,
  ports: Ports,
): Promise<{ readonly isOk: boolean; readonly text: string }> {
  const { failure, result } = await step.act("restart its BMC", restartController(machine, ports), { attempts: 1 });
  if (failure !== undefined) return { isOk: false, text: `its BMC was not restarted: ${failure}` };

  const isDown = async (signal: AbortSignal): Promise<boolean> => !(await bmcAnswers(machine, ports, withTimeout(signal, answerMs)));
  const wasDown = before.isHung || (await step.until("its BMC goes down", isDown, { every: "2s", within: "90s", planned: true }));
  const power = await untilBmcIsSteady(machine, step, ports);
  const request = `restart request over ${before.protocol}`;
  if (power === undefined) return { isOk: false, text: `its BMC is still not responding 10 minutes after a ${request}` };
  const restarted = { isOk: true, text: `its BMC responds again after a ${request}, and the power is ${power}` };
  if (wasDown) return restarted;

  const now = await step.read("check when its BMC started", (signal) => routeOf(machine, ports, signal));
  const startedAt = typeof now === "string" ? undefined : now.startedAt;
  if (startedAt === undefined || before.startedAt === undefined) {
    const isOk = result === "done";
    return { isOk, text: `its BMC ${isOk ? "accepted" : "did not confirm"} a ${request}. It responds, but no restart was detected` };
  }
  return startedAt === before.startedAt
    ? { isOk: false, text: `its BMC did not restart after a ${request}. Check whether it is in lockdown mode` }
    : restarted;
}
