import type { z } from "zod";
import { Failure, type InitMachine } from "#adapters/cli/mod.ts";
import { type AnyOutlet, outletName, placeOf } from "#adapters/power/mains/drivers.ts";
import { createOutlets } from "#adapters/power/mains/outlets.ts";
import { listed, nearest, present, shellWord } from "#events";
import { keysOf, machinesIn, type Setup, settingsOf, withinMs } from "./device.ts";
import { type Answer, driverOf } from "./probe.ts";
import { agrees, askFor, askName, noTerminal } from "./questions.ts";

/** Enters outlets of a plug or PDU as `mains` of the machines that a person names. Reads them, and switches nothing. */
export async function enterOutlets(setup: Setup, device: Answer): Promise<readonly InitMachine[]> {
  const { asked } = setup;
  const { keys }: { keys: Readonly<Record<string, z.ZodType>> } = driverOf(device.kind);
  const key = "entity" in keys ? "entity" : "outlet";
  const hasSeveral = (device.outlets ?? 1) > 1 || !keys[key]?.safeParse(undefined).success;
  if (asked.outlet !== undefined || !hasSeveral) return [await enter(setup, device, present({ [key]: asked.outlet }))];
  const machines: InitMachine[] = [];
  do {
    const missing = noTerminal(
      `No ${key} of ${device.address} was selected`,
      `Add --outlet <${key === "entity" ? "switch.name" : "number"}>`,
    );
    const which = await askFor(asked.terminal, `Which ${key}? Press Enter if there are no more`, "", missing);
    if (which === "") break;
    machines.push(await enter(setup, device, { [key]: which }));
  } while ((asked.feeds ?? asked.name) === undefined);
  return machines;
}

export const isSameDevice = (outlet: AnyOutlet, id: string | undefined): boolean => id !== undefined && "id" in outlet && outlet.id === id;

async function enter(setup: Setup, device: Answer, which: object): Promise<InitMachine> {
  const { asked, clock, draft, logins } = setup;
  const { address, kind } = device;
  const login = device.locked ? await logins.of(device) : undefined;
  const settings = settingsOf<AnyOutlet>(device, keysOf(device, false, { ...which, ...login?.real }));
  const outlet = createOutlets({ clock })(address, settings);
  const signal = AbortSignal.timeout(withinMs);
  const { id, state, watts } = await logins.attempt(address, settings, async () => ({
    state: (await outlet.state(signal)).state,
    watts: await outlet.watts(signal),
    id: await outlet.deviceId(signal),
  }));
  const reads = `${state}${watts === undefined ? "" : `, ${Math.round(watts)} W`}`;
  if (asked.terminal) asked.say(`  It is ${reads}`);
  const about = { kind, address, mains: `${outletName(settings)} (${reads})`, macs: [] };

  for (const { mains, name } of machinesIn(draft)) {
    const moved = mains?.find((one) => isSameDevice(one, id) && one.address !== address);
    if (!moved) continue;
    throw new Failure("failed", `${address} is the device ${id}, which the file has at ${moved.address}, for ${name}`, {
      hint: "Use that address, or correct it in the file and give the device a DHCP reservation",
    });
  }
  const fed = machinesIn(draft).find(({ mains = [] }) => mains.some((one) => placeOf(one) === placeOf(settings)));
  const name = (asked.feeds ?? asked.name) === undefined && fed ? fed.name : await askFed(setup, address);
  if (fed?.name === name) {
    const own = fed.mains?.find((one) => placeOf(one) === placeOf(settings));
    const lacksTls = device.certificate && own && !("tls" in own && own.tls?.verify !== "plain");
    const notes = lacksTls ? [`the device supports HTTPS: set mains.tls: { pin: ${device.certificate?.fingerprint} }`] : [];
    return { name, ...about, completed: [], notes };
  }
  const machine = machinesIn(draft).find((one) => one.name === name);
  const entry = keysOf(device, false, { ...which, ...("id" in driverOf(kind).keys && present({ id })), ...login?.written });
  draft.enter({ name, comment: `On ${outletName(settings)}`, keys: { mains: [...(machine?.mains ?? []).map(() => ({})), entry] } });
  const notes = [
    "an outlet cannot report which machine it powers: trace the cable to confirm",
    ...(machine ? [] : ["set the machine's address, and its uuid or serial"]),
  ];
  return { name, ...about, ...(machine && { completed: ["mains"] }), notes };
}

async function askFed({ asked, draft }: Setup, address: string): Promise<string> {
  const names = machinesIn(draft).map(({ name }) => name);
  const given = asked.feeds ?? asked.name;
  if (asked.feeds !== undefined && !names.includes(asked.feeds)) {
    const [near] = nearest(asked.feeds, names, 1);
    const hint = `${near === undefined ? "" : `Did you mean ${near}? `}To add a new machine, use --name instead`;
    throw new Failure("usage", `The file has no machine ${asked.feeds}`, { hint });
  }
  if (given !== undefined) return given;
  const hint = `lightsout init ${shellWord(address)} --add --feeds <machine>`;
  if (asked.terminal) asked.say(`  Which machine does it power?${names.length > 0 ? ` The file has ${listed(names)}` : ""}`);
  for (;;) {
    const name = await askName(asked, "", noTerminal(`The machine that ${address} powers was not specified`, hint));
    if (names.includes(name) || (await agrees(asked.terminal, `  The file has no ${name}. Add it as a new machine?`))) return name;
  }
}
