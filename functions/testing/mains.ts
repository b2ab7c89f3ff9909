import type { Outlet } from "#adapters/power/mains/port.ts";
import type { Receipt } from "#adapters/power/port.ts";
import { admit, type Clock, DeviceError, type Permit } from "#events";
import type { Surroundings } from "./boot.ts";
import type { FakeOutlet } from "./faults.ts";
import type { FakeMachine } from "./machine.ts";

/**
 * Creates the outlets of all machines. A machine has power while at least one of its outlets is live, or if it is plugged into none of
 * them.
 */
export function createFakeMains(machines: readonly FakeMachine[], reached: Surroundings["reached"], clock: Clock) {
  const all: FakeOutlet[] = [];
  const isLive = (outlet: FakeOutlet) => outlet.isOn() || outlet.welded;
  const fedBy = ({ feeds }: FakeOutlet) => machines.find(({ name }) => name === feeds);

  const create = (name: string, machine: string): FakeOutlet => {
    let isOn = true;
    const outlet: FakeOutlet = {
      ...{ name, feeds: machine, deviceId: `id of ${name}`, hasMeter: true, silent: false, losesAnswers: false, ignores: 0, welded: false },
      unsure: false,
      isOn: () => isOn,
      press(to, ours = false) {
        if (isOn || to === "on") outlet.oldOff = false;
        isOn = to === "on";
        outlet.unsure = false;
        const fed = fedBy(outlet);
        fed?.feed(fed.host.hasOtherSupply || all.some((one) => one.feeds === fed.name && isLive(one)), ours);
      },
    };
    all.push(outlet);
    return outlet;
  };

  const portOf = (outlet: FakeOutlet, machine: FakeMachine): Outlet => {
    const fail = (operation: string, effect: "none" | "unknown", why: string) =>
      new DeviceError("LO_BMC_TIMEOUT", { target: outlet.name, operation, effect }, why);
    const answered = (operation: string) => {
      if (outlet.silent) throw fail(operation, "none", "no answer in 3 s");
    };
    const readable = (operation: string): void => {
      answered(operation);
      if (outlet.isUnreadableWhileOff && !outlet.isOn()) throw fail(operation, "none", "its state cannot be read");
    };
    const write = async (permit: Permit, to: "on" | "off", skipsReading = false): Promise<Receipt> => {
      const verb = `mains-${to}` as const;
      admit(permit, machine.name, verb);
      (skipsReading ? answered : readable)(verb);
      if (!skipsReading && outlet.isOn() === (to === "on") && !outlet.oldOff) return { did: "already", answer: to };
      await permit.gate();
      if (clock.mono() < (outlet.busyUntil ?? Number.NEGATIVE_INFINITY))
        throw new DeviceError("LO_BMC_BUSY", { target: outlet.name, operation: verb, effect: "none" }, "the device is busy: HTTP 429");
      reached({ machine: machine.name, verb, run: permit.run });
      machine.take(verb, permit.run);
      if (outlet.ignores-- <= 0) outlet.press(to, true);
      if (outlet.losesAnswers) throw fail(verb, "unknown", "no answer after the request was sent");
      return { did: "sent", answer: "200" };
    };
    return {
      name: outlet.name,
      async state() {
        readable("state");
        if (outlet.oldOff) return { state: "unknown", seems: "off", raw: "off, reported long ago" };
        const state = outlet.unsure ? "unknown" : outlet.isOn() ? "on" : "off";
        return { state, raw: state };
      },
      on: (permit, options) => write(permit, "on", options?.skipsReading),
      off: (permit) => write(permit, "off"),
      async watts() {
        answered("watts");
        if (!outlet.hasMeter) return undefined;
        const fed = fedBy(outlet);
        if (!fed || !isLive(outlet)) return 0;
        return fed.power() === "on" ? fed.host.watts.idle : fed.host.watts.standby;
      },
      async deviceId() {
        answered("device id");
        return outlet.deviceId;
      },
    };
  };

  const ports = new Map<string, Outlet[]>();
  for (const machine of machines) {
    machine.outlets.push(...(machine.facts.mains ?? []).map(({ name }) => create(name, machine.name)));
    ports.set(
      machine.name,
      machine.outlets.map((outlet) => portOf(outlet, machine)),
    );
  }
  return { outlets: (machine: string): readonly Outlet[] => ports.get(machine) ?? [] };
}
