import { builtinEvents, definitionOf } from "../../catalogue/shadowing.ts";
import type { Entry } from "../../runs/journal.ts";
import { hasActed, lastAct } from "../../runs/journal-queries.ts";
import type { ActVerb } from "../../runs/permit.ts";
import { switchedIn } from "../../runs/power-latest.ts";
import { createRuns } from "../../runs/runs.ts";
import { confirmDesired, endCut, isRevocable, type LedgerEntry, revertDesired } from "../../state/ledger.ts";
import type { RunName, RuntimeContext } from "../context.ts";

/**
 * When a run has ended, confirms the desired power state that its request set, or reverts that state if the run ended before it did
 * anything. A request that was carried out in part stays in the ledger, with the reason in `partly`. Idempotent.
 */
export async function settleOrder(
  runtime: Pick<RuntimeContext, "bus" | "ledger" | "specs">,
  name: RunName,
  machine: string,
  entries: readonly Entry[],
): Promise<void> {
  const [started] = entries;
  const finished = entries.at(-1);
  if (started?.is !== "started" || finished?.is !== "finished") return;
  const { reason, status } = finished;
  if (status === "ok") {
    const aim = runtime.specs.find(({ id }) => id === name.function)?.aim;
    await runtime.ledger.change(machine, (now) => {
      const { partly, ...rest } = now;
      return partly !== undefined && aim === now.want ? rest : now;
    });
  }
  const { id } = started.event;
  const intends = definitionOf(runtime.bus.known, started.event)?.intends;
  if (intends === undefined) return;
  // An operator who ends the run before it has done more than cordon the machine withdraws the request.
  const withdrawn = ["cancelled", "denied"].includes(status) && !lastAct(entries, (verb) => verb !== "cordon");
  // A machine that was already on needs no action, and is still meant to be on if it then fails to boot.
  const wasOn = intends === "on" && finished.code === "not-booted";
  const untouched = status !== "ok" && !wasOn && (withdrawn || !hasActed(entries));
  // If another run took the machine over, that run settles the desired power state.
  const partly =
    untouched || ["ok", "superseded"].includes(status) ? undefined : `${name.function} ended with status ${status}: ${reason ?? status}`;
  const before = await runtime.ledger.of(machine);
  if (!isRevocable(before, id) && (partly === undefined || before.event !== id || before.partly === partly)) return;
  await runtime.ledger.change(machine, (now) => {
    const settled = untouched ? revertDesired(now, id) : confirmDesired(now, id);
    return partly !== undefined && settled.event === id ? { ...settled, partly } : settled;
  });
}

/** Whether a request's event is in the store, or was there and has a run. */
async function isStored({ bus, store }: Pick<RuntimeContext, "bus" | "store">, machine: string, event: string): Promise<boolean> {
  const orders = [...new Set([...builtinEvents, ...bus.known.values()])].filter(({ intends }) => intends !== undefined);
  const found = await Promise.all(orders.map((definition) => bus.since(definition, machine, 0)));
  return (
    found.flat().some((item) => item.event.id === event) ||
    (await createRuns(store).since(0, machine)).some((run) => run.event.id === event)
  );
}

/** Reverts a desired power state that was written to the ledger but whose event was never stored, because no run will carry it out. */
export async function revertUnstored(
  runtime: Pick<RuntimeContext, "bus" | "ledger" | "store">,
  machine: string,
  event: string,
): Promise<void> {
  if (!(await isStored(runtime, machine, event))) await runtime.ledger.change(machine, (now) => revertDesired(now, event));
}

/** A request's event is stored within this time after the ledger was written, or never. */
const storedWithinMs = 60_000;

/** Reverts the desired power state of requests whose worker died before it could store the event. */
export async function sweepOrders(runtime: Pick<RuntimeContext, "bus" | "clock" | "ledger" | "picture" | "store">): Promise<void> {
  for (const { value } of [...(await runtime.picture.records<LedgerEntry>("ledger")).values()]) {
    const { before, event, machine, since = "" } = value;
    if (before === undefined || event === undefined || runtime.clock.now() - Date.parse(since) < storedWithinMs) continue;
    await revertUnstored(runtime, machine, event);
  }
}

/** Acts that boot the machine again, and acts that switch it off. */
const bootVerbs: readonly ActVerb[] = ["power-on", "mains-on", "reset", "os-reboot"];
const offVerbs: readonly ActVerb[] = ["force-off", "mains-off", "power-off", "os-shutdown"];

/**
 * Records in the ledger how and when the run changed its machine's power. If the run restarted the machine, earlier restart requests are
 * fulfilled, unless the run failed. If the run left the machine off, operators can see which run did it. Idempotent.
 */
export async function notePower(
  { ledger }: Pick<RuntimeContext, "ledger">,
  { run, function: by }: RunName,
  machine: string,
  entries: readonly Entry[],
) {
  const finished = entries.at(-1);
  if (finished?.is !== "finished") return;
  const verbs = new Map(entries.flatMap((entry) => (entry.is === "intent" ? [[entry.step, entry.verb] as const] : [])));
  const lastOf = (wanted: readonly ActVerb[]) =>
    entries.findLast(
      (entry): entry is Extract<Entry, { is: "outcome" }> =>
        entry.is === "outcome" && entry.result === "done" && wanted.includes(verbs.get(entry.step) as ActVerb),
    );
  const started = finished.status === "failed" ? undefined : lastOf(bootVerbs);
  const last = lastOf([...bootVerbs, ...offVerbs]);
  const off = last && offVerbs.includes(verbs.get(last.step) as ActVerb) ? last : undefined;
  if (!last) return;
  // A shutdown also counts as done if somebody else has restarted the machine, so a `needless` run records no change of power.
  const switched = finished.code === "needless" ? undefined : switchedIn(entries);
  await ledger.change(machine, (before) => {
    // If the run powered the machine on, an earlier power-off is over, even if the run failed.
    const now = off ? before : endCut(before, last.position);
    const isNewStart = started && started.position > (now.anew?.position ?? -1);
    const isNewCut = off && off.position > (now.cut?.position ?? -1);
    const isNewSwitch = switched && switched.at > (now.switched?.at ?? "");
    if (!isNewStart && !isNewCut && !isNewSwitch) return now;
    return {
      ...now,
      ...(isNewSwitch && { switched: { ...switched, function: by } }),
      ...(isNewStart && {
        anew: { run, function: by, position: started.position, ...(finished.position !== undefined && { ended: finished.position }) },
      }),
      ...(isNewCut && { cut: { run, function: by, position: off.position, at: new Date(off.at).toISOString(), ended: finished.status } }),
    };
  });
}
