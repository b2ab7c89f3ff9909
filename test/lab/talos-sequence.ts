import { Code } from "#adapters/os/talos/gen/common_pb.ts";
import {
  SequenceEvent_Action as Action,
  PhaseEventSchema,
  SequenceEventSchema,
  TaskEventSchema,
} from "#adapters/os/talos/gen/events_pb.ts";
import type { Life } from "./talos-life.ts";

/** What a machine does before it goes down. */
export interface Sequence {
  readonly name: "reboot" | "shutdown" | "reset" | "upgrade" | "install";
  readonly actor: string;
  readonly ending: "kexec" | "firmware" | "off";
  /** It cancels any sequence that runs. Without this, only a reboot does, and only a reboot or a reset. */
  readonly takesOver?: boolean;
  /** If this throws, the sequence has failed, and the machine reboots. */
  readonly work?: () => void | Promise<void>;
}

const kinds = {
  reboot: { stage: "rebooting", phase: "cleanup" },
  shutdown: { stage: "shutting down", phase: "drain" },
  reset: { stage: "resetting", phase: "drain" },
  upgrade: { stage: "upgrading", phase: "drain" },
  install: { stage: "installing", phase: "install" },
};

/** Runs a sequence that was acknowledged. Rejects if the boot ends first. */
export async function runSequence(life: Life, sequence: Sequence): Promise<void> {
  const { os, pause, signal } = life;
  const { actor, ending, name } = sequence;
  await pause(50);
  if (!takeLock(life, sequence)) return;
  tell(life, sequence, Action.START);
  os.events.emit(PhaseEventSchema, { phase: kinds[name].phase }, actor);
  if (os.faults.drainHangs) return;
  try {
    if (os.faults.sequenceFails !== undefined) throw new Error(os.faults.sequenceFails);
    os.enter(kinds[name].stage, true);
    await sequence.work?.();
  } catch (error) {
    if (os.sequence !== sequence) return;
    stop(life, sequence, Code.FATAL, error instanceof Error ? error.message : String(error));
    if (os.faults.sequenceFails === undefined) await rebootAfterFatalError(life);
  }
  if (signal.aborted || os.sequence !== sequence) return;
  os.events.emit(TaskEventSchema, { task: "stopAllServices" }, actor);
  os.events.stop();
  await pause(200);
  if (ending === "off") os.host.press("graceful-off", "talos");
  else if (ending === "kexec" && os.slots[os.storage.next]) os.host.kexec();
  else os.host.press("reset", "talos");
}

/** As in Talos 1.9.0 to 1.14: internal/app/machined/main.go. */
async function rebootAfterFatalError({ os, pause }: Life): Promise<void> {
  os.enter("rebooting", true);
  await pause(10_000);
  os.host.press("reset", "talos");
}

function takeLock(life: Life, sequence: Sequence): boolean {
  const { faults, sequence: other } = life.os;
  const isFree = !other || (sequence.name === "reboot" && ["reboot", "reset"].includes(other.name));
  if (!sequence.takesOver && (faults.locked || !isFree)) {
    // Talos publishes this event without an actor.
    tell(life, { ...sequence, actor: "" }, Action.NOOP, { code: Code.LOCKED, message: "sequence not started: locked" });
    return false;
  }
  if (other) {
    const message = `sequence failed: error running phase 1 in ${other.name} sequence: task 1/1: failed, context canceled`;
    stop(life, other, Code.CANCELED, message);
  }
  life.os.sequence = sequence;
  return true;
}

/** Talos reports a plain stop first, and the error after it. */
function stop(life: Life, sequence: Sequence, code: Code, message: string): void {
  life.os.sequence = undefined;
  tell(life, sequence, Action.STOP);
  tell(life, sequence, Action.NOOP, { code, message });
}

function tell({ os }: Life, { actor, name }: Sequence, action: Action, error?: { code: Code; message: string }): void {
  os.events.emit(SequenceEventSchema, { sequence: name, action, ...(error && { error }) }, actor);
  if (error) os.say(`${name} sequence: ${error.message}`);
}
