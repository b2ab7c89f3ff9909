import type { NodeView } from "#adapters/cluster/port.ts";
import {
  alertsRecord,
  backoffMs,
  bucketCopy,
  type ControllerContext,
  createGpuRecords,
  encodeToken,
  explain,
  type Gpu,
  gpusRecord,
  ignoreDeviceFailure,
  isDeviceFailure,
  jittered,
  type LedgerEntry,
  openFaults,
  type Round,
  type RuntimeContext,
  type SiteController,
  type Stop,
  shareOf,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { lacksOf } from "../../shared/probes/gpus-offered.ts";
import { addStreamed, withSerials } from "./faults.ts";
import { bootOf } from "./inspect.ts";
import { readKernelLine, type Sighting } from "./kernel-log.ts";
import { findInGpus } from "./problems.ts";

/** How often the machines are divided among the Lightsout instances, and their Nodes are checked for changes. */
const roundMs = 20_000;
/** How soon a machine is inspected, by the reason for it. */
const delayMs = {
  /** Long enough for all lines of one fault to arrive. */
  newSign: 1000,
  /** A flood of the same line costs one reading of the log in this time. */
  repeat: 60_000,
  /** A device plugin that restarts offers no GPU for a moment. */
  count: 120_000,
  faulty: 5 * 60_000,
  healthy: 3_600_000,
};
/** The pause between the first connections to two machines. */
const apartMs = 20;
const firstRetryMs = 5000;
const lastRetryMs = 60_000;
/** How many machines are inspected at the same time. */
const atOnce = 16;
/** How many kinds of signs are recorded from one machine's kernel log stream between two inspections. */
const maxKinds = 64;

interface Watched {
  readonly stop: AbortController;
  /** The kinds of lines that were streamed since the last inspection. */
  readonly streamed: Set<string>;
  /** When the next inspection is due, on the monotonic clock. */
  due: number;
  /** Set while the machine is queued or being inspected. */
  isQueued: boolean;
  failed?: boolean;
  /** The GPU uuids about which the machine's BMC was asked. */
  asked?: string;
  /** A summary of the machine's Node and BMC alerts in the last round, to detect a change. */
  shown?: string;
  lacks?: boolean;
}

type Runtime = Pick<RuntimeContext, "clock" | "picture" | "store" | "worker">;

/**
 * Watches the machines with GPUs that are assigned to this Lightsout instance. The stream of each kernel log only triggers inspections:
 * `Gpus.inspect` reads the whole log and counts the new lines, so nothing is lost if a stream breaks.
 */
export function gpusController(
  runtime: Runtime,
  ports: Pick<Ports, "cluster" | "gpus" | "inventory" | "power" | "talos">,
  onKernelLine?: (machine: string, line: string) => void,
): SiteController {
  const { clock, picture, store } = runtime;
  const records = createGpuRecords(store);
  let wake: (() => void) | undefined;
  const watched = new Map<string, Watched>();
  const tasks = new Set<Promise<unknown>>();
  const queue: (readonly [machine: string, state: Watched])[] = [];
  let inspecting = 0;
  const start = (task: Promise<unknown>) => {
    const settled: Promise<unknown> = Promise.allSettled([task]).then(() => tasks.delete(settled));
    tasks.add(settled);
  };
  const inspectIn = (state: Watched | undefined, ms: number) => {
    if (!state || state.due <= clock.mono() + ms) return;
    state.due = clock.mono() + ms;
    if (ms < roundMs) wake?.();
  };

  /** Stores a new kind of sign at once. Before the next inspection, the machine may hang, or a flood may push the line out of its log. */
  const recordStreamed = async (machine: string, state: Watched, bootId: string, sign: Sighting) => {
    const kind = [sign.gpu, sign.source, sign.kind, sign.code, sign.asks].join();
    if (state.streamed.has(kind) || state.streamed.size >= maxKinds) return inspectIn(state, delayMs.repeat);
    state.streamed.add(kind);
    let isNew = true;
    await records.change(machine, clock.now(), (before) => {
      const after = addStreamed(before, { ...sign, bootId, at: clock.now() });
      isNew = after !== before || before.boot?.id !== bootId;
      return after;
    });
    inspectIn(state, isNew ? delayMs.newSign : delayMs.repeat);
  };

  const follow = async (machine: string, state: Watched, inMs: number) => {
    const { signal } = state.stop;
    await clock.sleep(inMs, signal);
    const listen = async () => {
      const bootId = await bootOf(machine, ports, signal);
      inspectIn(state, delayMs.newSign);
      for await (const line of ports.talos.of(machine).dmesg({ follow: true, tail: true }, signal)) {
        onKernelLine?.(machine, line);
        const read = readKernelLine(line);
        if (read && "sign" in read) await recordStreamed(machine, state, bootId, read.sign);
        else if (read) inspectIn(state, delayMs.repeat);
      }
    };
    for (let retries = 0; !signal.aborted; retries += 1) {
      const began = clock.mono();
      // The next inspection reports a machine that cannot be read.
      await listen().catch(() => inspectIn(state, delayMs.faulty));
      if (clock.mono() - began > lastRetryMs) retries = 0;
      await clock.sleep(jittered(backoffMs(firstRetryMs, retries, lastRetryMs))(0), signal);
    }
  };

  /** Only a BMC knows the serial of a GPU that has never logged an Xid. The BMC is asked once about each set of cards. */
  const askBmc = async (machine: string, state: Watched, gpus: readonly Gpu[]) => {
    const uuids = gpus.flatMap(({ serial, uuid }) => (serial ? [] : (uuid ?? [])));
    if (uuids.every((uuid) => state.asked?.includes(uuid))) return;
    state.asked = uuids.join();
    const found = (await ports.power.of(machine).gpus?.(state.stop.signal)) ?? [];
    await records.change(machine, clock.now(), (before) => withSerials(before, found));
  };

  const inspect = async (machine: string, state: Watched, { track }: ControllerContext) => {
    const { signal } = state.stop;
    state.streamed.clear();
    state.due = Number.POSITIVE_INFINITY;
    try {
      const { faults, gpus } = await ports.gpus.inspect(machine, signal);
      state.failed = false;
      if (faults.length > 0 || state.lacks) inspectIn(state, delayMs.faulty);
      else if (!ports.talos.absent) inspectIn(state, jittered(delayMs.healthy)(0));
      void track(`serials of ${machine}`, () => askBmc(machine, state, gpus).catch(ignoreDeviceFailure));
    } catch (error) {
      if (signal.aborted) return;
      if (!isDeviceFailure(error)) throw error;
      inspectIn(state, state.failed ? delayMs.faulty : lastRetryMs);
      state.failed = true;
      // Without Talos there is no log to read, and a Node that is not Ready is reported as a separate problem.
      if (ports.talos.absent) return;
      await records.change(machine, clock.now(), (before) => ({ unread: { since: clock.now(), why: explain(error) }, ...before }));
    }
  };

  const inspectQueued = async (context: ControllerContext) => {
    inspecting += 1;
    for (let next = queue.shift(); next; next = queue.shift()) {
      const [machine, state] = next;
      const isDone = state.stop.signal.aborted || (await context.track(machine, () => inspect(machine, state, context).then(() => true)));
      if (!isDone) inspectIn(state, lastRetryMs);
      state.isQueued = false;
      if (state.due < clock.mono() + roundMs) wake?.();
    }
    inspecting -= 1;
  };

  /** Starts the inspections that are due, and returns when the next machine is due. */
  const inspectDue = (context: ControllerContext): number => {
    const now = clock.mono();
    let next = Number.POSITIVE_INFINITY;
    for (const [machine, state] of watched) {
      if (state.isQueued) continue;
      state.isQueued = state.due <= now;
      if (state.isQueued) queue.push([machine, state]);
      else next = Math.min(next, state.due);
    }
    while (queue.length > 0 && inspecting < atOnce) start(inspectQueued(context));
    return next;
  };

  const compare = (state: Watched, node: NodeView | undefined, expected: number, alerts: number | undefined) => {
    // Without Talos there is no kernel log, so a new boot is no reason to inspect.
    const boot = ports.talos.absent ? undefined : node?.bootID;
    const shown = [boot, node?.gpus.capacity, alerts, ...(node?.gpuReports ?? []).map(({ key }) => key)].join();
    const lacks = node !== undefined && lacksOf(node, expected) !== undefined;
    if (shown !== state.shown) inspectIn(state, delayMs.newSign);
    else if (lacks !== (state.lacks ?? false)) inspectIn(state, lacks ? delayMs.count : delayMs.newSign);
    Object.assign(state, { shown, lacks });
  };

  const assign = async (signal: AbortSignal) => {
    const [share, ledger, seen] = await Promise.all([
      shareOf(runtime.worker(), store),
      picture.records<LedgerEntry>("ledger"),
      bucketCopy(picture, "seen"),
    ]);
    signal.throwIfAborted();
    const nodes = new Map(ports.cluster.seen()?.nodes.map((node) => [node.machine, node]));
    const before = watched.size;
    for (const { gpus, name } of ports.inventory.machines()) {
      if (gpus === 0) continue;
      const isMine = share.isMine(name) && ledger.get(encodeToken(name))?.value.want !== "off";
      if (!isMine) {
        watched.get(name)?.stop.abort();
        watched.delete(name);
        continue;
      }
      const state = watched.get(name) ?? {
        stop: new AbortController(),
        streamed: new Set<string>(),
        due: Number.POSITIVE_INFINITY,
        isQueued: false,
      };
      if (!watched.has(name) && !ports.talos.absent) start(follow(name, state, apartMs * Math.max(0, watched.size - before)));
      watched.set(name, state);
      compare(state, nodes.get(name), gpus, alertsRecord.entryIn(seen, name)?.revision);
      // Other code may have opened a fault, such as the run for a `gpu-fault` event.
      if (openFaults(gpusRecord.in(seen, name)).length > 0) inspectIn(state, delayMs.faulty);
    }
  };

  const forgetRemoved = async () => {
    for (const { machine } of gpusRecord.allIn(await bucketCopy(picture, "seen")))
      if (!ports.inventory.has(machine)) await records.forgetIfOld(machine, clock.now());
  };

  let assignAt = Number.NEGATIVE_INFINITY;
  return {
    name: "gpus",
    task: "watch GPUs for faults",
    runsOn: "share",
    source: "gpus",
    isDerived: true,
    // A stopping instance keeps its share of the machines, so no other instance would watch their GPUs.
    outlivesWorker: true,
    everyMs: roundMs,
    problems: () => findInGpus(runtime, ports),
    watch(context: ControllerContext): Stop {
      wake = context.wake;
      void context.track("removed machines", forgetRemoved);
      start(ports.cluster.watchGpuTaints((machine) => inspectIn(watched.get(machine), delayMs.newSign), context.signal));
      return async () => {
        for (const { stop } of watched.values()) stop.abort();
        await Promise.all(tasks);
      };
    },
    async reconcile(round: Round): Promise<number> {
      if (clock.mono() >= assignAt) {
        assignAt = clock.mono() + roundMs;
        await round.track("assignment", assign);
      }
      // A tiny fraction of a millisecond may not move the clock at all.
      return Math.ceil(Math.min(inspectDue(round), assignAt) - clock.mono());
    },
  };
}
