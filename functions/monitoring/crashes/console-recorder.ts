import type { SerialConsole } from "#adapters/power/port.ts";
import {
  type ControllerContext,
  createRecords,
  encodeToken,
  explain,
  ignoreDeviceFailure,
  type LedgerEntry,
  type Round,
  type RuntimeContext,
  type SiteController,
  shareOf,
  UnsupportedError,
  withTimeout,
} from "#events";
import { type ConsoleOf, type ConsoleWanted, isConsoleBusy, wantedKey, wantedPrefix } from "./console-sharing.ts";
import { findUnrecorded, type Unrecorded, unrecordedKey } from "./problems.ts";
import type { RecentOutput } from "./recent-output.ts";
import { maxLineLength } from "./rules/lines.ts";

const retryMs = 60_000;
const openTimeoutMs = 25_000;
const opensAtOnce = 32;

interface Recording {
  readonly machine: string;
  serial?: SerialConsole | undefined;
  /** Set while the console is being opened. */
  opening?: AbortController | undefined;
  retryAt: number;
}

/** Keeps the serial consoles of these machines open, and their last lines in `output`. It never disconnects another client. */
export function consolesController(
  runtime: Pick<RuntimeContext, "clock" | "picture" | "store" | "worker">,
  {
    consoleOf,
    machines,
    output,
  }: { readonly machines: readonly string[]; readonly consoleOf: ConsoleOf | undefined; readonly output: RecentOutput },
): SiteController {
  const { clock, picture, store } = runtime;
  const failures = createRecords<Unrecorded>(store.kv, "outages");
  const recordings = machines.map((machine): Recording => ({ machine, retryAt: 0 }));

  async function connect(recording: Recording, signal: AbortSignal): Promise<void> {
    const { machine } = recording;
    const openConsole = consoleOf?.(machine);
    if (!openConsole) throw new UnsupportedError(machine, "the serial console", "the machine has no BMC with a serial console");
    const ended = (): void => {
      // If another client has disconnected the recorder, give that client time to connect before retrying.
      if (recording.serial) recording.retryAt = clock.mono() + retryMs;
      recording.serial = undefined;
    };
    const listener = { output: splitLines((line) => output.add(machine, line)), ended };
    recording.serial = await openConsole(listener, { takeOver: false, signal: withTimeout(signal, openTimeoutMs) });
    if (signal.aborted) await close(recording);
  }

  async function open(recording: Recording, signal: AbortSignal): Promise<void> {
    let failure: Unrecorded | null = null;
    try {
      await connect(recording, signal);
    } catch (error) {
      if (signal.aborted) return;
      recording.retryAt = clock.mono() + retryMs;
      ignoreDeviceFailure(error);
      failure = { since: clock.now(), why: explain(error), isBusy: isConsoleBusy(error) };
    }
    await failures.change(unrecordedKey(recording.machine), (old) => (failure && old?.isBusy === failure.isBusy ? undefined : failure));
  }

  /** Opens the console in the background. A round never waits for a BMC, so that the controller can close a console at any time. */
  function startOpening(recording: Recording, { track, wake }: ControllerContext): void {
    const opening = new AbortController();
    recording.opening = opening;
    void track(recording.machine, () => open(recording, opening.signal)).then(() => {
      recording.opening = undefined;
      wake();
    });
  }

  async function close(recording: Recording): Promise<void> {
    const { opening, serial } = recording;
    recording.serial = undefined;
    opening?.abort();
    await serial?.close().catch(ignoreDeviceFailure);
  }

  async function reconcile(round: Round): Promise<void> {
    const [share, claims, ledger, wanted] = await Promise.all([
      shareOf(runtime.worker(), store),
      picture.records("claims"),
      picture.records<LedgerEntry>("ledger"),
      picture.records<ConsoleWanted>("outages"),
    ]).catch(async (error: unknown) => {
      // Without the store, a forced power-off by another instance would go unnoticed, so close the consoles that would block it.
      await Promise.all(recordings.filter(({ serial }) => serial?.blocksCut).map(close));
      throw error;
    });
    round.signal.throwIfAborted();
    const due: Recording[] = [];
    for (const recording of recordings) {
      const { machine, opening, retryAt, serial } = recording;
      const key = encodeToken(machine);
      const isWanted = (wanted.get(wantedKey(machine))?.value.until ?? 0) > clock.now();
      // Some BMCs refuse to force a machine off while its console is open. A run always claims the machine before it forces it off.
      const isInTheWay = claims.has(key) && (!serial || serial.blocksCut);
      const mayRecord = share.isMine(machine) && ledger.get(key)?.value.want !== "off" && !isWanted && !isInTheWay;
      if (serial || opening) {
        if (!mayRecord) void round.track(`closing ${machine}`, () => close(recording));
      } else if (mayRecord && retryAt <= clock.mono()) due.push(recording);
    }
    const free = opensAtOnce - recordings.filter(({ opening }) => opening).length;
    for (const recording of due.sort((one, other) => one.retryAt - other.retryAt).slice(0, free)) startOpening(recording, round);
  }

  return {
    name: "consoles",
    task: "record serial consoles",
    runsOn: "share",
    source: "consoles",
    everyMs: 20_000,
    minPauseMs: (tookMs) => Math.min(1000, 20 * tookMs),
    watch({ wake }): () => Promise<unknown> {
      const unwatch = picture.onChange((bucket, key) => {
        if (bucket === "claims" || key.startsWith(wantedPrefix)) wake();
      });
      return () => {
        unwatch();
        return Promise.all(recordings.map(close));
      };
    },
    reconcile,
    problems: () => findUnrecorded(runtime, machines),
  };
}

/** Firmware draws whole screens without a line break, so a long line is passed on unfinished. */
function splitLines(onLine: (line: string) => void): (bytes: Uint8Array) => void {
  const decoder = new TextDecoder();
  let rest = "";
  return (bytes) => {
    const lines = (rest + decoder.decode(bytes, { stream: true })).split(/[\r\n]/);
    rest = (lines.at(-1)?.length ?? 0) > maxLineLength ? "" : (lines.pop() ?? "");
    for (const line of lines) onLine(line);
  };
}
