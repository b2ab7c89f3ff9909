import { expect, it, onTestFinished } from "vitest";
import type { NativeOutletKind } from "#adapters/power/mains/drivers.ts";
import { systemClock } from "#events";
import { outletSecret, secretReference } from "#test/contracts/outlet.ts";
import { createHost, type Host } from "#test/lab/host.ts";
import { type OutletsOptions, startOutlets } from "#test/lab/outlets.ts";
import { complaints, examine, one } from "./examined.ts";

it("tells which outlets are open, switch by themselves, stay off, do not answer, or feed another machine", async () => {
  const names = ["good", "open", "german", "first", "idle", "cut", "half", "silent", "factory"];
  const { ask, rack, write } = await examine(names.map((name) => ({ name, bmc: "ipmi", model: "AS-4124GS-TNR" })));
  const start = async (
    kind: NativeOutletKind,
    hosts: readonly (Host | undefined)[],
    options: OutletsOptions = { password: outletSecret },
  ) => {
    const device = await startOutlets(kind, hosts, options);
    onTestFinished(() => device.close());
    const mains = hosts.map((_, index) => device.keys(index, options.password && secretReference));
    return { ...device, mains };
  };
  const running = () => createHost({ name: "m", clock: systemClock });
  const twice = running();
  const devices = {
    good: await start("shelly", [running()]),
    open: await start("shelly", [running()], {}),
    german: await start("tasmota", [running()], { words: ["AUS", "AN"] }),
    first: await start("shelly", [running()], { password: outletSecret, generation: 1 }),
    idle: await start("raritan", [undefined]),
    cut: await start("apc-rpdu", [undefined]),
    half: await start("apc", [twice, twice]),
    silent: await start("homeassistant", [running()]),
    factory: await start("apc", [running()], {}),
  };
  for (const name of ["open", "german", "first", "factory"] as const)
    Object.assign(devices[name].settings, { afterOutage: "off", timer: 60 });
  devices.cut.relays[0]?.press(false);
  devices.half.relays[0]?.press(false);
  devices.silent.faults.offline = true;
  write({ moreOf: ({ name }) => ({ mains: devices[name as keyof typeof devices].mains }) });

  const checks = await ask({ env: { ...rack.env, OUTLET: outletSecret } });
  const found = complaints(checks.filter(({ name }) => /^(outlet|mains)/.test(name))).map((line) => line.replace(/ 127\.0\.0\.1:\d+/, ""));
  expect(found).toEqual([
    "warning open/outlet login: others on the network can control shelly: it has no password",
    "failure open/outlet timers: shelly has timers that turn it on or off: auto_off after 60 s",
    "warning open/outlet after outage: after a power failure shelly stays off (initial_state off)",
    "warning german/outlet login: others on the network can control tasmota: it has no password",
    "failure german/outlet timers: tasmota has timers that turn it on or off: PulseTime1 160",
    "warning german/outlet after outage: after a power failure tasmota stays off (PowerOnState 0)",
    "failure first/outlet timers: shelly has timers that turn it on or off: auto_off after 60 s",
    "warning first/outlet after outage: after a power failure shelly stays off (default_state off)",
    "failure idle/mains: its BMC reports power on, and its outlets deliver 0 W",
    "failure cut/mains: all its outlets are off, but its BMC responds and reports power on",
    "warning half/mains: 1 of its 2 outlets is off",
    "failure silent/outlet: homeassistant switch.outlet_1: read switch.outlet_1: no answer: ECONNRESET",
    "warning factory/outlet login: others on the network can control apc outlet 1: it uses the factory default community",
    "warning factory/outlet after outage: after a power failure apc outlet 1 stays off (power-on delay -1)",
  ]);
  expect(one(checks, "good", "outlet").seen).toContain(`180 W; set id: "${devices.good.id}"`);
  expect(Object.values(devices).flatMap(({ relays }) => relays.flatMap(({ orders }) => orders))).toEqual([]);
});
