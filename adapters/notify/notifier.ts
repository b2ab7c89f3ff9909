import { controllerHealth, lightsout, type Problem, patienceMs, type Round, type SiteController, type Stop, withinOr } from "#events";
import { type Audience, recipientsOf } from "./audience.ts";
import type { NotifierContext } from "./context.ts";
import { createDelivery, type Delivery } from "./delivery.ts";
import { updateTask } from "./grouping.ts";
import { createInboxes } from "./inbox.ts";
import { noticePrefix } from "./notices.ts";
import { createMatters, type Matters } from "./notification.ts";
import { createUpdate, settleMs } from "./update.ts";
import { startWatchdog, type UpdateStatus } from "./watchdog.ts";

const controllerName = "notifier";
/** The time between two rounds while no matter is open. A change of the attention list wakes it at once. */
const idleMs = 60_000;
/** The minimum time between two rounds, because many changes come at once. */
const debounceMs = 2000;
/** After so long without a delivery, the next person is told. */
const unreachableMs = 60_000;
/** How long a stop waits for requests that are under way. The next worker would repeat them. */
const finishMs = 3000;

/**
 * Tells people what needs them, and takes their answers, while this worker leads. Its problems are the services that fail.
 *
 * @param everyMs how often the worker checks whether it leads
 */
export function notifierController(context: NotifierContext, everyMs = 5000): SiteController {
  let leading: Leading | undefined;
  return {
    name: controllerName,
    task: taskText(updateTask),
    listedAs: { kind: "notify", subject: updateTask },
    runsOn: "leader",
    source: "notify",
    // A stopping instance still leads, so no other instance would notify people.
    outlivesWorker: true,
    everyMs: idleMs,
    retryMs: debounceMs + settleMs,
    leaderCheckMs: () => everyMs,
    minPauseMs: () => debounceMs,
    watch: ({ wake }) => context.runtime.store.kv.watch("messages", (id) => id.startsWith(noticePrefix) && wake()),
    lead({ wake }): Stop {
      leading = lead(context, wake);
      return leading.stop;
    },
    reconcile: async (round) => leading?.reconcile(round),
    problems: async () => leading?.troubles() ?? [],
  };
}

interface Leading {
  readonly stop: Stop;
  reconcile(round: Round): Promise<number | undefined>;
  troubles(): readonly Problem[];
}

/** The work of the leader: it updates the matters, delivers them, and listens for answers. */
function lead(context: NotifierContext, wake: () => void): Leading {
  const { clock, log, picture, store } = context.runtime;
  let isStopped = false;
  const requests = new AbortController();
  const matters = createMatters(store);
  const update = createUpdate(context, matters);
  const { audience, deliveries } = createDeliveries(context, matters, requests.signal);
  const status: UpdateStatus = {
    updatedAt: clock.mono(),
    get why(): string | undefined {
      return controllerHealth(context.runtime).find(({ name }) => name === controllerName)?.failure?.why;
    },
  };
  /** Why a task fails, by the name of the task. */
  const failing = new Map<string, string | undefined>();
  const reporter = (what: string) => (why: string | undefined) => {
    if (why !== undefined && failing.get(what) === undefined && !isStopped) log.note("warn", `cannot ${what}: ${why}`);
    failing.set(what, why);
  };

  const reconcile = async ({ signal }: Round): Promise<number | undefined> => {
    const all = await update();
    if (signal.aborted) return undefined;
    for (const delivery of deliveries.values()) delivery.deliver(all);
    status.updatedAt = clock.mono();
    return debounceMs + (all.some(({ notice, severity }) => notice || severity !== "news") ? settleMs : idleMs);
  };

  const inboxOf = createInboxes(context, matters, wake);
  const stops = [
    picture.onChange((bucket) => bucket === "attention" && wake()),
    startWatchdog(context, audience, status, reporter("send the heartbeat")),
    ...context.chats.flatMap((chat) => chat.listen?.({ ...inboxOf(chat.kind), trouble: reporter(`get answers from ${chat.kind}`) }) ?? []),
  ];
  return {
    reconcile,
    troubles: () => [...failing, ...[...deliveries].map(([name, one]) => [`tell ${name}`, one.failure()?.why] as const)].flatMap(entriesOf),
    async stop() {
      isStopped = true;
      for (const delivery of deliveries.values()) delivery.deliver([]);
      const finished = Promise.all([...stops.map((stop) => stop()), ...[...deliveries.values()].map((one) => one.idle())]);
      await withinOr<unknown>(clock, finishMs, finished, undefined);
      requests.abort();
      await finished;
    },
  };
}

/** One delivery for each recipient, by name. The audience learns from their failures who cannot be reached. */
function createDeliveries(context: NotifierContext, matters: Matters, stop: AbortSignal) {
  const { clock } = context.runtime;
  const audience: Audience = {
    policy: context.policy,
    recipients: recipientsOf(context.chats),
    isUnreachable: ({ name }) => clock.mono() - (deliveries.get(name)?.failure()?.since ?? clock.mono()) >= unreachableMs,
  };
  const deliveries: ReadonlyMap<string, Delivery> = new Map(
    audience.recipients.map((to) => [to.name, createDelivery(to, context, audience, matters, stop)]),
  );
  return { audience, deliveries };
}

/** The names of tasks are part of problem ids, so only their display can change. */
function taskText(task: string): string {
  if (task === updateTask) return "update its notifications";
  return task.replace(/^tell /, "notify ").replace(/^get answers /, "receive replies ");
}

function entriesOf([what, why]: readonly [string, string | undefined]): Problem[] {
  if (why === undefined) return [];
  const commands = [lightsout("notify test")];
  return [
    {
      kind: "notify",
      subject: what,
      severity: "normal",
      what: `Lightsout cannot ${taskText(what)}`,
      why,
      machines: [],
      commands,
      afterMs: patienceMs,
    },
  ];
}
