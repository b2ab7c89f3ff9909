import { type ActVerb, admit, type Clock, DeviceError, type Permit, UnsupportedError } from "#events";
import type { BootTarget, Receipt } from "../port.ts";
import type { Action, Service } from "./discovery.ts";
import { assertIdentity, type Expected } from "./identity.ts";
import type { Writing } from "./media.ts";
import { follow } from "./outcome.ts";
import { setOverride } from "./override.ts";
import { accepted, isUnavailable, type Reply } from "./reply.ts";
import type { Session } from "./session.ts";

/** The reset types to assume if the service does not list its own (DSP0268). */
const safeTypes: readonly string[] = ["On", "ForceOff", "GracefulShutdown", "ForceRestart"];

/** The first of the `preferred` types that the action supports. */
export function offered(action: Action | undefined, preferred: readonly string[]): string | undefined {
  return action && preferred.find((type) => (action.types ?? safeTypes).includes(type));
}

type Context = Omit<Writing, "machine" | "clock" | "permit">;

/** The verbs that change the machine. Each one opens its own connection, reads everything first, and then writes. */
export interface Acts {
  /**
   * Sends the first of the `preferred` reset types that the BMC supports. With `until`, sends nothing if the machine is already in that
   * state.
   */
  press(permit: Permit, verb: ActVerb, preferred: (service: Service) => readonly string[], until?: "on" | "off"): Promise<Receipt>;
  bootOnce(permit: Permit, target: BootTarget, uri?: string): Promise<Receipt>;
}

/** Creates the acts for one session. */
export function createActs(options: { machine: string; session: Session; clock: Clock; expect: Expected }): Acts {
  const { machine, session, clock, expect } = options;

  const act = async (permit: Permit, verb: ActVerb, work: (context: Context) => Promise<Receipt>): Promise<Receipt> => {
    admit(permit, machine, verb);
    return session.alone(async (client) => {
      const found = await session.system(client, permit.signal);
      assertIdentity(machine, verb, found.system, expect);
      return work({ client, ...found });
    });
  };

  const post = (permit: Permit, { client }: Context, path: string, type: string) =>
    client.change({ method: "POST", path, body: { ResetType: type }, gate: () => permit.gate(), signal: permit.signal });

  const finish = async (permit: Permit, verb: ActVerb, { client }: Context, reply: Reply): Promise<Receipt> => {
    // A BMC that is still starting refuses On like this. Even if it has acted, a second On does no harm.
    const isNotReady = verb === "power-on" && isUnavailable(reply);
    accepted(reply, { target: machine, operation: verb, changes: !isNotReady });
    return { did: "sent", answer: await follow(reply, { machine, operation: verb, client, clock, signal: permit.signal }) };
  };

  return {
    press: (permit, verb, preferred, until) =>
      act(permit, verb, async (context) => {
        const { client, service } = context;
        const { state: proven, seems: state = proven, raw } = await session.power(context, permit.signal);
        if (state === until) return { did: "already", answer: `PowerState ${raw}` };
        if (verb === "reset" && state === "off") {
          throw new DeviceError("LO_BMC_REFUSED", { target: machine, operation: verb, effect: "none" }, "the machine is off", {
            hint: "Power it on instead",
          });
        }
        const type = offered(service.reset, preferred(service));
        if (service.reset === undefined || type === undefined) throw unsupported(machine, verb, preferred(service), service.reset);
        const reply = await post(permit, context, service.reset.target, type);
        if (until !== undefined && (reply.status === 409 || reply.status === 400)) {
          const now = await session.power({ ...context, system: (await client.get(service.system, permit.signal)).body }, permit.signal);
          if (now.state === until) return { did: "already", answer: reply.summary };
        }
        return finish(permit, verb, context, reply);
      }),

    bootOnce: (permit, target, uri) =>
      act(permit, "boot-once", async (context) => {
        const { lacks, vendor } = context.service.quirks;
        if (lacks?.includes("boot-once"))
          throw new UnsupportedError(machine, "boot-once", `${vendor} accepts a boot override and ignores it`);
        return setOverride({ ...context, machine, clock, permit }, target, uri);
      }),
  };
}

/** The reset types for restarting the BMC itself, the graceful one first. */
export const controllerTypes: readonly string[] = ["GracefulRestart", "ForceRestart"];

/** The error for an action that offers none of the `preferred` types. */
export function unsupported(
  machine: string,
  capability: string,
  preferred: readonly string[],
  action: Action | undefined,
): UnsupportedError {
  const offer = action ? `the BMC offers ${(action.types ?? safeTypes).join(", ")}, not` : "the BMC does not offer";
  return new UnsupportedError(machine, capability, `${offer} ${preferred.join(" or ")}`);
}
