import type { Machine } from "#adapters/inventory/port.ts";
import type { Capability, Power, PowerStatus, Receipt } from "#adapters/power/port.ts";
import { type ActVerb, admit, type Clock, DeviceError, type Permit, UnsupportedError } from "#events";
import type { Surroundings } from "./boot.ts";
import { activityOf, createFakeFirmwarePort } from "./firmware-port.ts";
import type { FakeMachine } from "./machine.ts";
import { hardwareOf } from "./symptoms.ts";

const everything: readonly Capability[] = [
  "on",
  "off",
  "graceful-off",
  "prove-off",
  "reset",
  "boot-once",
  "identity",
  "last-reset",
  "event-log",
  "power-reading",
  "identify",
  "reset-controller",
  "boot-progress",
];

const darkLed: PowerStatus = { state: "unknown", seems: "off", raw: "unknown (its power LED is dark)" };

/** The inventory settings for the power methods that cannot confirm that a machine is off. */
export const limitedBmcs = {
  wol: { bmc: { kind: "wol", address: "10.0.20.255", can: ["on"] }, offFor: "1m" },
  kvm: { bmc: { kind: "redfish", address: "10.0.10.9", can: ["on", "off", "graceful-off", "reset"] } },
} as const satisfies Record<string, Partial<Machine>>;

/**
 * The power port of one simulated machine. Like the real ports, it requires a permit, checks the identity of the BMC, and calls the
 * permit's `gate` last, just before the request.
 */
export function createFakePower(
  machine: FakeMachine,
  clock: Clock,
  { reached, timeline }: Pick<Surroundings, "reached" | "timeline">,
): Power {
  const { bmc, host, facts, name } = machine;
  const can = facts.bmc?.can ?? everything;
  let startedAt = 0;
  let silentUntil = Number.NEGATIVE_INFINITY;

  const fail = (
    operation: string,
    code: "LO_BMC_TIMEOUT" | "LO_BMC_UNREACHABLE" | "LO_BMC_IDENTITY" | "LO_BMC_BUSY",
    effect: "none" | "unknown",
    why: string,
  ) => new DeviceError(code, { target: name, operation, effect }, why);
  const isSilent = (operation?: string) =>
    bmc.silent || (bmc.hung && operation !== "reset-controller") || clock.mono() < silentUntil || !machine.bmcRuns();
  const answered = (operation: string) => {
    timeline.catchUp();
    if (isSilent(operation)) throw fail(operation, "LO_BMC_TIMEOUT", "none", "no answer in 3 s");
  };
  const who = () => ({
    uuids: facts.uuid === undefined ? [] : [facts.uuid],
    ...(facts.serial === undefined ? {} : { serial: facts.serial }),
    ...bmc.identity,
  });

  const lives = () => machine.up() || host.kubeletAnswers || (machine.answers() !== undefined && !machine.system.faults.silent);
  const status = (): PowerStatus => {
    if (bmc.reads) return bmc.reads;
    if (bmc.looseLed && !lives()) return darkLed;
    const actual = machine.power();
    const to = machine.asked();
    if (to !== undefined && to !== actual) {
      if (bmc.transitional) return { state: "unknown", raw: to === "off" ? "PoweringOff" : "PoweringOn" };
      if (bmc.reportsEarly && machine.asked(bmc.earlyMs)) return { state: to, raw: to === "off" ? "Off" : "On" };
    }
    return { state: actual, raw: actual === "off" ? "Off" : "On" };
  };

  const write = async (permit: Permit, verb: ActVerb, effect: () => void): Promise<Receipt> => {
    if (isSilent(verb) || bmc.unreachable-- > 0) {
      throw fail(verb, "LO_BMC_UNREACHABLE", "none", "connection refused");
    }
    const { uuids, serial } = who();
    if ((facts.uuid !== undefined && !uuids.includes(facts.uuid)) || (facts.serial !== undefined && serial !== facts.serial)) {
      throw fail(verb, "LO_BMC_IDENTITY", "none", `this BMC says it is ${uuids[0] ?? serial}`);
    }
    const refused = bmc.refuses(verb);
    if (refused) throw refused;
    await permit.gate();
    if (clock.mono() < (bmc.busyUntil ?? Number.NEGATIVE_INFINITY)) throw fail(verb, "LO_BMC_BUSY", "none", "the BMC is busy: 409");
    if (bmc.busyAfterMs) bmc.busyUntil = clock.mono() + bmc.busyAfterMs;
    reached({ machine: name, verb, run: permit.run });
    machine.take(verb, permit.run);
    if (bmc.ignores-- <= 0) effect();
    if (bmc.silentAfterMs > 0) silentUntil = clock.mono() + bmc.silentAfterMs;
    if (bmc.losesAnswers) throw fail(verb, "LO_BMC_TIMEOUT", "unknown", "no answer after the request was sent");
    return { did: "sent", answer: "204" };
  };
  const already = (to: "on" | "off"): Receipt | undefined => {
    const { state, raw, suspended } = status();
    return state === to && !suspended && !isSilent() ? { did: "already", answer: `PowerState ${raw}` } : undefined;
  };

  const toggles = () => bmc.looseLed && machine.power() === "on";

  /** Waits as long as a slow BMC takes to answer. */
  const slow = async (signal?: AbortSignal) => {
    if (bmc.answerMs > 0) await clock.sleep(bmc.answerMs, signal);
  };

  const power: Power = {
    machine: name,
    async capabilities() {
      answered("capabilities");
      return new Set(can);
    },
    async state(signal) {
      await slow(signal);
      answered("state");
      return status();
    },
    async on(permit) {
      admit(permit, name, "power-on");
      await slow(permit.signal);
      return already("on") ?? write(permit, "power-on", () => machine.press(toggles() ? "off" : "on", bmc.latencyMs, true));
    },
    async off(permit, how) {
      admit(permit, name, how === "hard" ? "force-off" : "power-off");
      await slow(permit.signal);
      if (how === "hard") return already("off") ?? write(permit, "force-off", () => machine.press("off", bmc.latencyMs, true));
      if (!already("off") && !can.includes("graceful-off"))
        throw new UnsupportedError(name, "graceful-off", "the device does not support this");
      return already("off") ?? write(permit, "power-off", () => machine.shutDown(true));
    },
    async reset(permit) {
      admit(permit, name, "reset");
      return write(permit, "reset", () => {
        machine.press("off", bmc.latencyMs, true);
        machine.press("on", bmc.latencyMs + 1, true);
      });
    },
    async bootOnce(permit, target, uri) {
      admit(permit, name, "boot-once");
      return write(permit, "boot-once", () => {
        if (bmc.forgetsOverrides-- > 0) return;
        machine.override = { target, once: target !== "none", ...(uri === undefined || target === "none" ? {} : { uri }) };
      });
    },
    checkBoot: async () => ({ needsDhcp: false }),
    async bootOverride() {
      answered("boot override");
      machine.power();
      const { target, once } = machine.override;
      return { target, once, raw: target };
    },
    async identity(signal) {
      await slow(signal);
      answered("identity");
      return who();
    },
    async lastReset() {
      answered("last reset");
      const resets = bmc.reportsResets ? (machine.firmwareStarts?.length ?? 0) : 0;
      return String(machine.did.off + machine.did.on + resets);
    },
    async bootSignals({ withLog }, signal) {
      await slow(signal);
      answered("boot signals");
      const firmware = bmc.identity.firmware ?? "";
      const { kind, delayMs = 0, bmcStartedAt = 0 } = bmc.bootSignal ?? {};
      if (!kind || (kind === "log" && !withLog)) return { values: {}, firmware };
      machine.power();
      const ages = (machine.firmwareStarts ?? []).map((at) => clock.mono() - at).filter((age) => age >= delayMs);
      const stage = ages.some((age) => age < host.bootMs / 2) ? "InPost" : "FinishedPost";
      return { values: { [kind]: kind === "stage" ? stage : String(ages.length) }, firmware, bmcStartedAt };
    },
    async eventLog({ limit = 32 } = {}) {
      answered("event log");
      return bmc.log.slice(-limit);
    },
    async powerReading() {
      answered("power reading");
      if (machine.power() === "off") return host.watts.standby;
      return machine.up() && machine.pods.length > 0 ? host.watts.busy : host.watts.idle;
    },
    async identify() {
      answered("identify");
    },
    async restartRoute() {
      if (!can.includes("reset-controller")) throw new UnsupportedError(name, "reset-controller", "the device does not support this");
      answered("reset-controller");
      return { protocol: "Redfish", startedAt };
    },
    async resetController(permit) {
      admit(permit, name, "reset-controller");
      return write(permit, "reset-controller", () => {
        if (machine.firmware.staged.bmc) return machine.firmware.staged.bmc();
        silentUntil = clock.mono() + host.bootMs;
        startedAt = clock.now();
        if (!bmc.broken) bmc.hung = false;
      });
    },
    async activity(signal) {
      await slow(signal);
      answered("activity");
      return { ...bmc.activity, ...activityOf(machine.firmware) };
    },
    async close() {},
  };
  const hardware: Power["hardware"] = async () => {
    answered("hardware");
    return hardwareOf(machine);
  };
  const silence = (ms: number): void => {
    silentUntil = timeline.now() + ms;
  };
  const firmware = createFakeFirmwarePort(machine, { answered, write, silence }, clock, timeline);
  if (can.includes("prove-off")) return { ...power, hardware, ...(facts.bmc?.kind !== "ipmi" && { firmware }) };
  const lacks = (capability: Capability) => () =>
    Promise.reject(new UnsupportedError(name, capability, "the device does not support this"));
  const lesser: Power = {
    ...{ ...power, bootOnce: lacks("boot-once"), eventLog: lacks("event-log"), powerReading: lacks("power-reading") },
    capabilities: async () => new Set(can),
    identity: async () => ({ uuids: [], configured: can.includes("off") ? "system 0" : `MAC ${facts.macs[0]}` }),
    async state(signal) {
      const { state } = await power.state(signal);
      return state === "on" ? { state, raw: "On" } : darkLed;
    },
  };
  if (can.includes("off")) return lesser;
  return {
    ...{ ...lesser, off: lacks("off"), reset: lacks("reset") },
    state: async () =>
      lives() ? { state: "on", raw: "on (talos answers)" } : { state: "unknown", seems: "off", raw: "unknown (no sign of life)" },
    activity: async () => ({ firmwareUpdate: false, raw: "not known" }),
    async on(permit) {
      admit(permit, name, "power-on");
      if (lives()) return { did: "already", answer: "it answers" };
      await permit.gate();
      reached({ machine: name, verb: "power-on", run: permit.run });
      machine.take("power-on", permit.run);
      // A Wake-on-LAN packet is never refused. The network card ignores it if the card is not listening or the machine is already on.
      if (!isSilent() && bmc.ignores-- <= 0 && machine.power() === "off") machine.press("on", bmc.latencyMs, true);
      return { did: "sent", answer: "magic packets" };
    },
  };
}
