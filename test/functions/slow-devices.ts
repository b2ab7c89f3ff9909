// Makes the devices of a fake world take time, as those in a rack do: slow, lossy and dark BMCs, and slow APIs.
import { hash } from "node:crypto";
import { createGovernor } from "#adapters/power/governor.ts";
import type { Power, Receipt } from "#adapters/power/port.ts";
import { createDisplayPower } from "#adapters/power/reads.ts";
import { admit, type Clock, DeviceError, isMissedReading, type Permit } from "#events";
import { isPermit, mintPermit } from "#events/runs/permit.ts";
import type { Ports } from "#functions/shared/define/define.ts";
import type { FakeMachine, FakeWorld } from "#functions/testing/mod.ts";
import { signalIn, withSilentPeers } from "#test/simulate/silent-peers.ts";

/** How many requests a call of the power port takes, where that is not one. An act also sends its write. */
type RequestCounts = Readonly<Record<string, number>>;

/** The Redfish driver's requests were counted on the recordings of a Dell iDRAC 9 and a Lenovo XCC. */
export const requestCounts = {
  dell: { activity: 4, bootSignals: 2, identity: 2, capabilities: 0 },
  lenovo: { activity: 6, bootSignals: 2, identity: 2, capabilities: 0 },
  amt: { state: 2, identity: 2, lastReset: 0 },
} satisfies Record<string, RequestCounts>;

export interface BmcTraits {
  /** How long one request takes. Default 100. */
  readonly requestMs?: number;
  /** The share of calls that get no answer. Default 0. */
  readonly misses?: number;
  /** Decides which calls are missed. Each machine has its own sequence. */
  readonly seed?: number;
  /** Default: those of AMT for an AMT machine, otherwise Dell's. */
  readonly requests?: RequestCounts;
  /** False for a BMC that does not report its machine's last reset. Default: true, except for AMT. */
  readonly hasResetTime?: boolean;
}

export interface Conditions extends BmcTraits {
  /** How long Kubernetes and Talos take to answer a call. Default 0. */
  readonly apiMs?: number;
}

export interface SlowDevices {
  /** Changes the given conditions of all devices, from their next request on. */
  set(conditions: Conditions): void;
  /** Changes the given traits of one BMC. They take precedence over those of `set`. */
  setBmc(machine: string, traits: BmcTraits): void;
  /** How many requests were sent to this machine's BMC. */
  requestsTo(machine: string): number;
  /** How many calls this machine's BMC has missed because of its trait `misses`. */
  missedBy(machine: string): number;
  traitsOf(machine: string): BmcTraits;
  /**
   * The world's ports as one process sees them. Call this for each process, with its clock: each has its own queue for a BMC, and a process
   * that dies in the middle of a request never frees that queue.
   */
  portsOf(world: Pick<FakeWorld, "machine"> & { readonly ports: Ports }, clock: Clock): Ports;
}

/** What all processes share about one BMC. */
type Bmc = { traits: BmcTraits; calls: number; missed: number; requests: number };
type Call = (...args: unknown[]) => Promise<unknown>;

/** How long the drivers wait for a connection. */
const timeoutMs = 10_000;
const amtSpacingMs = 1000;

/**
 * A BMC is dark if the fake world says so, as with `bmc.silent` or without mains. A call to any dark device costs its whole timeout.
 * @example
 * const devices = createSlowDevices({ requestMs: 2500 });
 * const rig = await startRig({ machines: rack, devices });
 * devices.setBmc("gpu-02", { misses: 0.1, seed: 7 });
 */
export function createSlowDevices(initial: Conditions = {}): SlowDevices {
  const conditions = { ...initial };
  const bmcOf = onceEach((): Bmc => ({ traits: Object.create(conditions), calls: 0, missed: 0, requests: 0 }));
  return {
    set: (changes) => void Object.assign(conditions, changes),
    setBmc: (machine, traits) => void Object.assign(bmcOf(machine).traits, traits),
    requestsTo: (machine) => bmcOf(machine).requests,
    missedBy: (machine) => bmcOf(machine).missed,
    traitsOf: (machine) => bmcOf(machine).traits,
    portsOf(world, clock) {
      const { power } = world.ports;
      const silent = withSilentPeers(world.ports, clock);
      const powerOf = onceEach((name): Power => {
        const box = world.machine(name);
        const fake = power.of(name);
        return box.facts.bmc?.kind === "wol" ? wakeOnly(fake, silent.os) : queued(fake, box, bmcOf(name), clock);
      });
      const displayPowerOf = onceEach((name) => createDisplayPower(powerOf(name)));
      const lateCluster = answeringLate(conditions, clock, "LO_CLUSTER_UNREACHABLE");
      const lateTalos = answeringLate(conditions, clock, "LO_TALOS_UNREACHABLE");
      return {
        ...silent,
        power: { ...power, of: (name, why) => (why === "to-show" ? displayPowerOf(name) : powerOf(name)) },
        cluster: lateCluster(silent.cluster),
        scheduling: lateCluster(silent.scheduling),
        talos: { ...silent.talos, of: (...given) => lateTalos(silent.talos.of(...given)) },
      };
    },
  };
}

function onceEach<Value>(create: (machine: string) => Value): (machine: string) => Value {
  const known = new Map<string, Value>();
  return (machine) => {
    if (!known.has(machine)) known.set(machine, create(machine));
    return known.get(machine) as Value;
  };
}

/** Wraps each method of a port, and of the ports inside it. */
function wrapCalls<Port extends object>(port: Port, wrap: (operation: string, call: Call) => Call): Port {
  const members = Object.entries(port).map(([name, member]) => {
    if (typeof member === "function") return [name, wrap(name, member)];
    return [name, member?.constructor === Object ? wrapCalls(member, wrap) : member];
  });
  return Object.fromEntries(members);
}

const withoutServerFeatures = ({ bootSignals: _signals, firmware: _firmware, ...power }: Power): Power => power;

/** Wake-on-LAN has no device to ask. Its driver probes the machine instead. */
function wakeOnly(fake: Power, os: Ports["os"]): Power {
  return {
    ...withoutServerFeatures(fake),
    lastReset: async () => undefined,
    state: (signal) => os.signsOfLife(fake.machine, signal).then(() => fake.state(signal)),
  };
}

function missesNextCall(machine: string, bmc: Bmc): boolean {
  const { misses, seed = 1 } = bmc.traits;
  if (!misses) return false;
  bmc.calls += 1;
  const isMissed = hash("sha256", `${seed} ${machine} ${bmc.calls}`, "buffer").readUInt32BE() / 2 ** 32 < misses;
  if (isMissed) bmc.missed += 1;
  return isMissed;
}

/** Splits each call into requests, which pass the product's own queue one at a time. */
function queued(fake: Power, box: FakeMachine, bmc: Bmc, clock: Clock): Power {
  const { traits } = bmc;
  const isAmt = box.facts.bmc?.kind === "amt";
  const usualCounts: RequestCounts = isAmt ? requestCounts.amt : requestCounts.dell;
  const governor = createGovernor({ machine: box.name, clock, spacingMs: isAmt ? amtSpacingMs : 0, nextTurn: () => clock.sleep(0) });

  const send = async (operation: string, call: Call, args: unknown[]): Promise<unknown> => {
    const signal = signalIn(args);
    const timedOut = (why: string, effect: "none" | "unknown") =>
      new DeviceError("LO_BMC_TIMEOUT", { target: box.name, operation, effect }, why);
    const request = async (ms = traits.requestMs ?? 100, effect: "none" | "unknown" = "none") => {
      bmc.requests += 1;
      if (ms > 0) await clock.sleep(ms, signal).catch(() => Promise.reject(timedOut("cancelled", effect)));
    };
    const read = async (isFirst: boolean) => {
      const isLost = box.bmc.silent || !box.bmcRuns() || (isFirst && missesNextCall(box.name, bmc));
      if (!isLost) return request();
      await request(timeoutMs);
      throw timedOut("no answer in 10s", "none");
    };
    // The fake has further reasons to be silent, such as a restart of the BMC, and reports them at once.
    const failLate = async (error: unknown): Promise<never> => {
      if (isMissedReading(error)) await clock.sleep(timeoutMs, signal).catch(() => undefined);
      throw error;
    };
    // A real driver uses up the permit before its first request, so the fake gets a copy.
    const write = async (used: Permit) => {
      const receipt = (await call(mintPermit({ ...used }), ...args.slice(1)).catch(failLate)) as Receipt;
      if (receipt.did === "sent") await request(traits.requestMs, "unknown");
      return receipt;
    };

    const permit = isPermit(args[0] as object) ? (args[0] as Permit) : undefined;
    if (permit) admit(permit, box.name, permit.verb);
    const reads = (traits.requests ?? usualCounts)[operation] ?? 1;
    for (let sent = 0; sent < reads; sent += 1) await governor.turn(operation, () => read(sent === 0), signal);
    return permit ? governor.turn(operation, () => write(permit), signal) : call(...args).catch(failLate);
  };

  const device: Power = {
    ...(isAmt ? withoutServerFeatures(fake) : fake),
    lastReset: async (signal) => ((traits.hasResetTime ?? !isAmt) ? fake.lastReset(signal) : undefined),
  };
  const inQueue = (operation: string, call: Call): Call => {
    return (...args) => send(operation, call, args);
  };
  return { ...wrapCalls(device, inQueue), close: fake.close };
}

/** A call takes effect at once, and its answer is late. Watches are not delayed. */
function answeringLate(conditions: Conditions, clock: Clock, code: "LO_CLUSTER_UNREACHABLE" | "LO_TALOS_UNREACHABLE") {
  const delay = (operation: string, call: Call): Call => {
    if (operation.startsWith("watch")) return call;
    const cancelled = () => Promise.reject(new DeviceError(code, { target: "api", operation, effect: "unknown" }, "cancelled"));
    return (...args) => {
      const { apiMs } = conditions;
      const answer = call(...args);
      if (!apiMs || !(answer instanceof Promise)) return answer;
      return answer.then((value) => clock.sleep(apiMs, signalIn(args)).then(() => value, cancelled));
    };
  };
  const known = new WeakMap<object, object>();
  return <Port extends object>(port: Port): Port => {
    if (!known.has(port)) known.set(port, wrapCalls(port, delay));
    return known.get(port) as Port;
  };
}
