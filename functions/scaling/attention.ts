import { byPlace, type Found, patienceMs } from "#events";
import { type Fleet, isAwake } from "./fleet.ts";
import { wornBy } from "./records.ts";

/** What scaling needs a person for. */
export function findInCapacity({ demands, load, members, now, pools }: Fleet): Found[] {
  if (!load) {
    const what = "Lightsout cannot read the cluster's pods, so no machine wakes or sleeps";
    return [{ id: "capacity", severity: "normal", what, machines: [], commands: ["lightsout doctor"], afterMs: patienceMs }];
  }
  const podOf = new Map(load.pending.map(({ name, workload }) => [workload, name]));
  const stopped = [...demands.values()].flatMap(({ cause, failed = [], stopped }): Found[] => {
    const pod = podOf.get(cause);
    if (!stopped || (stopped.shapes && pod === undefined)) return [];
    const machines = failed.map(({ machine }) => machine);
    const subjects = stopped.shapes ? [`pod ${pod}`] : machines;
    const commands = [...subjects.map((subject) => `lightsout why ${subject}`), `lightsout scale retry ${cause}`];
    const severity = !stopped.shapes && pod !== undefined ? "urgent" : "normal";
    return [{ id: `demand/${cause}`, severity, what: `No more machines are woken for ${cause}`, why: stopped.why, machines, commands }];
  });
  const short = [...pools.values()].flatMap(({ members, name, scale }): Found[] => {
    const [awake, minimum] = [members.filter(isAwake).length, scale.minAt(now)];
    if (awake >= minimum || !members.some(({ state }) => state === "asleep")) return [];
    const what = `Pool ${name} has ${awake} of ${minimum} machines awake, and its sleepers are not woken`;
    return [{ id: `minimum/${name}`, severity: "normal", what, machines: [], commands: ["lightsout capacity"], afterMs: patienceMs }];
  });
  const all = [...members.values()];
  const placeOf = (name: string) => members.get(name)?.machine;
  const on = all.filter((one) => one.state === "asleep" && !one.run && !one.entry.quarantine && one.power?.state === "on");
  const switchedOn = byPlace(
    "sleeper-on",
    "pdu:",
    on.map(({ bootMs, name }) => ({ machine: name, bootMs })),
    placeOf,
  ).map(
    ({ first: { bootMs, machine }, who, ...found }): Found => ({
      ...found,
      severity: "normal",
      what: `${who} meant to sleep, but on and not in service: somebody may be working there`,
      commands: [`lightsout why ${machine}`, `lightsout power cycle ${machine}`],
      afterMs: bootMs + patienceMs,
    }),
  );
  const worn = all.flatMap(({ learned, name, state }) => {
    const why = state === "serving" ? wornBy(learned, now) : undefined;
    return why === undefined ? [] : { machine: name, why };
  });
  const keptAwake = byPlace("worn", "rack", worn, placeOf).map(
    ({ first: { machine, why }, who, ...found }): Found => ({
      ...found,
      severity: "news",
      what: `${who} kept awake for a day, because so many starts wear the hardware`,
      why: `${machine}: ${why}. A longer scale.idle avoids this`,
      commands: ["lightsout capacity"],
    }),
  );
  return [...stopped, ...short, ...switchedOn, ...keptAwake];
}
