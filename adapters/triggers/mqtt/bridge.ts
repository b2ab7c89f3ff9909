import { type Clock, createPause, explain, forEachConcurrently, type RuntimeContext, type Stop, startPolling } from "#events";
import type { OperatorApi } from "../../operator/port.ts";
import { type Broker, type Connection, withBroker } from "./broker.ts";
import { type Buttons, createPresses, type Presses } from "./buttons.ts";
import { createDiscovery } from "./discovery.ts";
import { stateOfMachine, stateOfSite } from "./states.ts";
import type { Topics } from "./topics.ts";

export interface BridgeOptions extends Pick<RuntimeContext, "attention" | "log"> {
  readonly operator: OperatorApi;
  readonly clock: Clock;
  /** The name of this interface in events, such as `mqtt@nas`. */
  readonly ingress: string;
  readonly broker: Broker;
  readonly topics: Topics;
  /** The machines that become devices. No other can be ordered. */
  readonly machines: ReadonlySet<string>;
  readonly buttons: Buttons;
  readonly dashboard: string | undefined;
  readonly offlineAfterMs: number;
}

/** The pause between two reads of the fleet, and before a new connection. */
const everyMs = 5000;
/** A person is told when nothing was published for this long. */
const reportAfterMs = 2 * 60_000;
/** Messages in flight. Each listens for the end of the connection, and Node warns of more than ten listeners. */
const atOnce = 8;

/**
 * Shows the site in Home Assistant and takes the presses of its buttons, until it is stopped. All workers use one client id, so the broker
 * serves only one of them, and a successor keeps the devices available.
 */
export function startBridge(options: BridgeOptions): Stop {
  const { broker, clock, offlineAfterMs, operator, topics } = options;
  const will = { clientId: `lightsout-${operator.site}`, topic: topics.status, text: "offline", afterS: Math.ceil(offlineAfterMs / 1000) };
  const presses = createPresses(operator, options);
  const report = createReport(options);
  const serve = async (connection: Connection) => {
    const publish = await openPublisher(connection, presses, options);
    await listen(connection, presses, options);
    for (;;) {
      const readMs = await publish();
      // Reading a large fleet takes about a twentieth of the time.
      await clock.sleep(Math.max(everyMs, Math.min(20 * readMs, 60_000)), connection.ended);
      await report.works();
    }
  };
  return startPolling(
    clock,
    (signal) => withBroker(broker, { signal, will }, serve).catch((error: unknown) => (signal.aborted ? undefined : report.fails(error))),
    () => everyMs,
  );
}

const listen = (connection: Connection, presses: Presses, { machines, topics }: BridgeOptions) =>
  connection.subscribe(topics.command("+", "+"), (message) => {
    const [machine = "", button] = message.topic.split("/").slice(-2);
    if (machines.has(machine) && (button === "wake" || button === "sleep")) void presses.press(machine, button, message);
  });

/** Returns a function that publishes what has changed since its last call, and says how long reading the fleet took. */
async function openPublisher(connection: Connection, presses: Presses, options: BridgeOptions): Promise<() => Promise<number>> {
  const { clock, machines, operator, topics } = options;
  const discovery = createDiscovery({ ...options, site: operator.site, version: operator.version });
  const retain = (topic: string, text: string) => connection.publish(topic, text, { retain: true });
  const published = new Map<string, string>();
  let isAnnounced = false;
  const removed = await findRemoved(connection, options);
  await connection.subscribe(topics.birth, ({ text }) => {
    if (text === "online") isAnnounced = false;
  });

  const announce = async () => {
    isAnnounced = true;
    published.clear();
    // After old topics are cleared and before new ones are made, so that a crash leaves none that the list does not name.
    await retain(topics.list, JSON.stringify([...machines]));
    await retain(topics.siteConfig, JSON.stringify(discovery.site()));
    await forEachConcurrently([...machines], atOnce, (name) => retain(topics.config(name), JSON.stringify(discovery.machine(name))));
  };
  const update = async ([topic, text]: readonly [string, string]) => {
    if (published.get(topic) !== text) await retain(topic, text);
    published.set(topic, text);
  };
  return async () => {
    const began = clock.mono();
    const states = await readStates(presses, options).catch(async (error: unknown) => {
      await update([topics.status, "offline"]);
      throw error;
    });
    const readMs = clock.mono() - began;
    await forEachConcurrently([...removed], atOnce, (topic) => retain(topic, "").then(() => void removed.delete(topic)));
    if (!isAnnounced) await announce();
    await forEachConcurrently(states, atOnce, update);
    // Last, so that Home Assistant never takes the states of an earlier connection for current.
    await update([topics.status, "online"]);
    return readMs;
  };
}

/**
 * The retained topics of machines that the broker's list names, but that are no longer devices. A wildcard could not find them: Mosquitto
 * drops packets when thousands of retained messages match.
 */
async function findRemoved(connection: Connection, { machines, topics }: BridgeOptions): Promise<Set<string>> {
  const removed = new Set<string>();
  await connection.subscribe(topics.list, ({ text }) => {
    for (const name of text.match(/[a-z0-9.-]{1,63}/g) ?? [])
      if (!machines.has(name)) removed.add(topics.config(name)).add(topics.state(name));
  });
  return removed;
}

/** The text of each state topic. Asks no device. Rejects while the store does not answer, because the fleet picture is then old. */
async function readStates(presses: Presses, { machines, operator, topics }: BridgeOptions): Promise<[string, string][]> {
  const health = await operator.health();
  if (!health.store.ok) throw new Error(health.store.detail);
  const [list, capacity, attention] = await Promise.all([operator.machines(), operator.capacity(), operator.attention(), presses.follow()]);
  const needed = attention.filter(({ severity }) => severity !== "news");
  const troubled = new Set(needed.flatMap((entry) => entry.machines));
  const draws = new Map((await operator.figures()).fleet?.machines.map(({ machine, watts }) => [machine, watts]));
  const states: [string, string][] = [[topics.siteState, JSON.stringify(stateOfSite(list.machines, capacity, health, needed))]];
  const pause = createPause();
  for (const row of list.machines.filter(({ name }) => machines.has(name))) {
    const { name } = row;
    const about = { watts: draws.get(name), problem: troubled.has(name), lastPress: presses.lastOf(name) };
    states.push([topics.state(name), JSON.stringify(stateOfMachine(row, about))]);
    await pause();
  }
  return states;
}

/** Logs each new failure, and tells a person of one that lasts. */
function createReport({ attention, broker, clock, log }: BridgeOptions) {
  let workedAt = clock.mono();
  /** Not `undefined` at first, because an earlier worker may have left an entry. */
  let trouble: string | undefined = "";
  return {
    async works() {
      workedAt = clock.mono();
      if (trouble === undefined) return;
      await attention.sync("mqtt", []);
      log.note("info", `publishing to ${broker.url}`);
      trouble = undefined;
    },
    async fails(error: unknown) {
      const why = explain(error);
      if (why !== trouble) log.note("warn", `cannot publish to Home Assistant: ${why}`);
      trouble = why;
      if (clock.mono() - workedAt < reportAfterMs) return;
      const what = "Home Assistant gets no states from Lightsout, and its buttons may not work";
      const entry = { id: "mqtt", severity: "normal", what, why, machines: [], commands: ["lightsout doctor"] } as const;
      // The next failure tries again what the store did not accept.
      await attention.sync("mqtt", [entry]).catch(() => undefined);
    },
  };
}
