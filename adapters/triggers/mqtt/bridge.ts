import {
  type Clock,
  type Controller,
  createPause,
  explain,
  forEachConcurrently,
  lightsout,
  type Round,
  type RuntimeContext,
  raceAbort,
  renderProblem,
} from "#events";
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
 * Shows the site in Home Assistant and takes the presses of its buttons. All workers use one client id, so the broker
 * serves only one of them, and a successor keeps the devices available.
 */
export function mqttController(options: BridgeOptions): Controller {
  const presses = createPresses(options.operator, options);
  let report: ReturnType<typeof createReport> | undefined;
  let session: Session | undefined;
  const disconnect = (): void => {
    session?.close();
    session = undefined;
  };
  return {
    name: "mqtt",
    task: "publish to Home Assistant",
    runsOn: "leader",
    everyMs,
    retryMs: everyMs,
    leaderCheckMs: () => everyMs,
    // To mark the devices as unavailable.
    worksWithoutStore: true,
    // `report` lists every failure.
    isOutage: () => true,
    lead(): () => void {
      report = createReport(options);
      return disconnect;
    },
    async reconcile({ signal }: Round): Promise<number> {
      try {
        session?.ended.throwIfAborted();
        // Only a connection that has lasted counts: two sites of one name disconnect each other.
        if (session) await report?.works();
        session ??= await openSession(presses, options, signal);
        // Reading a large fleet takes about a twentieth of the time.
        return Math.max(everyMs, Math.min(20 * (await session.publish()), 60_000));
      } catch (error) {
        signal.throwIfAborted();
        disconnect();
        await report?.fails(error);
        throw error;
      }
    },
  };
}

/** A connection that stays open between rounds. */
interface Session extends Pick<Connection, "ended"> {
  publish(): Promise<number>;
  close(): void;
}

function openSession(presses: Presses, options: BridgeOptions, signal: AbortSignal): Promise<Session> {
  const { broker, offlineAfterMs, operator, topics } = options;
  const will = { clientId: `lightsout-${operator.site}`, topic: topics.status, text: "offline", afterS: Math.ceil(offlineAfterMs / 1000) };
  return new Promise((resolve, reject) => {
    const serve = async (connection: Connection): Promise<void> => {
      const { ended } = connection;
      const publish = await openPublisher(connection, presses, options);
      await listen(connection, presses, options);
      await raceAbort(new Promise<void>((close) => resolve({ ended, publish, close })), ended);
    };
    withBroker(broker, { signal, will }, serve).catch(reject);
  });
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

/** Lists a failure that lasts. */
function createReport({ attention, broker, clock, log }: BridgeOptions) {
  let workedAt = clock.mono();
  /** True at first, because an earlier worker may have left an entry. */
  let mayBeListed = true;
  return {
    async works() {
      workedAt = clock.mono();
      if (!mayBeListed) return;
      await attention.sync("mqtt", []);
      log.note("info", `publishing to ${broker.url}`);
      mayBeListed = false;
    },
    async fails(error: unknown) {
      const why = explain(error);
      mayBeListed = true;
      if (clock.mono() - workedAt < reportAfterMs) return;
      const what = "Home Assistant is not receiving updates from Lightsout, and its buttons may not work";
      const problem = { kind: "mqtt", severity: "normal", what, why, machines: [], commands: [lightsout("doctor")] } as const;
      await attention.sync("mqtt", [renderProblem(problem)]);
    },
  };
}
