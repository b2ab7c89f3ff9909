import { createControl, explain, type Found, isLeader, patienceMs, type Source, type Stop, whileLeading } from "#events";
import { type Audience, recipientsOf } from "./audience.ts";
import type { NotifierContext } from "./context.ts";
import { createDelivery, type Delivery } from "./delivery.ts";
import { updateTask } from "./grouping.ts";
import { createInboxes } from "./inbox.ts";
import { createMatters, type Matters } from "./matter.ts";
import { createUpdate, settleMs } from "./update.ts";
import { startWatchdog, type UpdateStatus } from "./watchdog.ts";

/** The time between two rounds while no matter is open. A change of the attention list wakes it at once. */
const idleMs = 60_000;
/** The minimum time between two rounds, because many changes come at once. */
const debounceMs = 2000;
/** After so long without a delivery, the next person is told. */
const unreachableMs = 60_000;
/** How long a stop waits for requests that are under way. The next worker would repeat them. */
const finishMs = 3000;

/**
 * Tells people what needs them, and takes their answers, while this worker leads. `troubles` lists the services that fail.
 *
 * @param everyMs how often the worker checks whether it leads
 */
export function startNotifier(context: NotifierContext, everyMs?: number): { readonly stop: Stop; readonly troubles: Source } {
  let troubles = (): readonly Found[] => [];
  const start = () => {
    const leading = lead(context);
    troubles = leading.troubles;
    return leading.stop;
  };
  return { stop: whileLeading(context.runtime, start, everyMs), troubles: async () => troubles() };
}

/** The work of the leader: it updates the matters, delivers them, and listens for answers. */
function lead(context: NotifierContext): { readonly stop: Stop; troubles(): readonly Found[] } {
  const { clock, log, picture, store } = context.runtime;
  const control = createControl(clock);
  const requests = new AbortController();
  const matters = createMatters(store);
  const update = createUpdate(context, matters);
  const { audience, deliveries } = createDeliveries(context, matters, requests.signal);
  const status: UpdateStatus = { updatedAt: clock.mono() };
  /** Why a task fails, by the name of the task. */
  const failing = new Map<string, string | undefined>();
  const reporter = (what: string) => (why: string | undefined) => {
    if (why !== undefined && failing.get(what) === undefined && !control.ended) log.note("warn", `cannot ${what}: ${why}`);
    failing.set(what, why);
  };

  let isBusy = false;
  const round = async () => {
    // The next leader may have begun before this one is stopped.
    if (!(await isLeader(context.runtime))) return;
    const all = await update();
    if (control.ended) return;
    for (const delivery of deliveries.values()) delivery.deliver(all);
    isBusy = all.some(({ severity }) => severity !== "news");
    status.updatedAt = clock.mono();
  };
  const loop = (async () => {
    while (!control.ended) {
      status.why = await round().then(() => undefined, explain);
      reporter(updateTask)(status.why);
      await clock.sleep(debounceMs, control.signal).catch(() => undefined);
      await control.wait(isBusy ? settleMs : idleMs);
    }
  })();

  const inboxOf = createInboxes(context, matters, control.wake);
  const stops = [
    picture.onChange((bucket) => bucket === "attention" && control.wake()),
    startWatchdog(context, audience, status, reporter("send the heartbeat")),
    ...context.chats.flatMap((chat) => chat.listen?.({ ...inboxOf(chat.kind), trouble: reporter(`get answers from ${chat.kind}`) }) ?? []),
  ];
  return {
    troubles: () => [...failing, ...[...deliveries].map(([name, one]) => [`tell ${name}`, one.failure()?.why] as const)].flatMap(entriesOf),
    async stop() {
      control.end({ kind: "stopped" });
      control.abort.abort();
      for (const delivery of deliveries.values()) delivery.deliver([]);
      const finished = Promise.all([loop, ...stops.map((stop) => stop()), ...[...deliveries.values()].map((one) => one.idle())]);
      await Promise.race([finished, clock.sleep(finishMs, requests.signal)]);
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

function entriesOf([what, why]: readonly [string, string | undefined]): Found[] {
  if (why === undefined) return [];
  const commands = ["lightsout notify test"];
  return [{ id: `notify/${what}`, severity: "normal", what: `Lightsout cannot ${what}`, why, machines: [], commands, afterMs: patienceMs }];
}
