import type { EventDefinition } from "../catalogue/define-event.ts";
import { recoveryRequested } from "../catalogue/node.ts";
import {
  acceptanceWithdrawn,
  attestationEnded,
  freezeReleased,
  freezeRequested,
  functionPaused,
  functionResumed,
  holdReleased,
  holdRequested,
  offAttested,
  peakCorrected,
  problemAccepted,
  replacementAccepted,
  trustChanged,
} from "../catalogue/operator.ts";
import { powerCycle } from "../catalogue/power.ts";
import { builtinTypeOf } from "../catalogue/shadowing.ts";
import { type Watts, wattsKey } from "../observed/power.ts";
import { setDesired } from "../state/ledger.ts";
import { setPause } from "../state/pauses.ts";
import { frozenByLightsout, type Hold, holdEnd, replaceBoard } from "../state/settings.ts";
import { createRecords } from "../store/records.ts";
import { momentOf } from "../util/uptime.ts";
import { acceptFaults, withdrawAcceptance } from "./acceptances.ts";
import type { RuntimeContext } from "./context.ts";

/**
 * Applies an event's settings as soon as the event is accepted or emitted, ahead of every queue: freezes, pauses, holds, trust,
 * attestations, peaks, acceptances and the desired power state. The desired power state is reverted if the event's run ends without an
 * action.
 */
export async function takeEffect(
  runtime: Pick<RuntimeContext, "clock" | "incidents" | "ledger" | "settings" | "specs" | "store">,
  definition: EventDefinition,
  key: string,
  data: unknown,
  about: { readonly id: string; readonly by: string; readonly emitted?: true; readonly isAuto?: boolean | undefined },
): Promise<void> {
  const { settings, ledger, incidents, clock } = runtime;
  const since = new Date(clock.now()).toISOString();
  const is = <Data>(known: EventDefinition<string, Data>, value: unknown): value is Data =>
    (known as unknown) === definition && value !== undefined;
  if (definition.intends) {
    const reason = (data as { reason?: string }).reason;
    const why = reason ?? definition.type;
    const want = definition.intends;
    const acting = runtime.specs.some((spec) => spec.on === definition && spec.acts.length > 0);
    const { id: event, isAuto, ...orderedBy } = about;
    // Only a restart that an operator requests overrides a power-off. The guard `ledger` refuses any other restart.
    const keepsOff = isAuto && definition === powerCycle;
    await ledger.change(key, (now) =>
      keepsOff && now.want === "off"
        ? now
        : setDesired(now, { want, why, since, event, type: builtinTypeOf(definition), ...orderedBy }, acting),
    );
    // Only an operator can resume a recovery that an operator has stopped.
    if (want === "on" && !isAuto) await incidents.resume(key);
  } else if (is(freezeRequested, data)) {
    const existing = about.isAuto && !about.emitted ? await settings.freeze() : undefined;
    const own = { reason: data.reason, by: about.emitted ? frozenByLightsout : about.by };
    // If a program renews a freeze that somebody else has set, the freeze keeps its owner and reason.
    await settings.setFreeze({ ...(existing && existing.by !== own.by ? existing : own), since });
  } else if (is(freezeReleased, data)) {
    if (data.asOf === undefined || existedAt(await settings.freeze(), data.asOf)) await settings.setFreeze(undefined);
  } else if (is(holdRequested, data)) {
    const { scope, name, reason, until } = data;
    const hold = { scope, name, reason, by: about.by, since, ...(until === undefined ? {} : { until }) };
    await settings.setHold(about.isAuto ? setByProgram(hold, await settings.holds(clock.now())) : hold);
  } else if (is(holdReleased, data)) {
    const { asOf, name, scope } = data;
    const shown = (hold: Hold) => hold.scope === scope && hold.name === name && existedAt(hold, asOf);
    if (asOf === undefined || (await settings.holds(clock.now())).some(shown)) await settings.dropHold(scope, name);
    if (scope === "machine") {
      // With `asOf`, the hold on the Node stays, because it is not known when somebody set it.
      if (asOf === undefined) await settings.dropNodeHold(name);
      await incidents.resume(name, asOf === undefined ? undefined : Date.parse(asOf));
      await ledger.change(name, (now) => {
        const { quarantine, ...rest } = now;
        return existedAt(quarantine, asOf) ? rest : now;
      });
    }
  } else if (is(recoveryRequested, data) && !about.isAuto) await incidents.resume(data.machine);
  else if (is(trustChanged, data)) await settings.setTrust(data.scope, data.name, data.trust, about.by);
  else if (is(replacementAccepted, data)) await replaceBoard(runtime.store, data.machine, data.pin);
  else if (is(peakCorrected, data))
    await createRecords<Watts>(runtime.store.kv, "capacity").change(wattsKey(data.machine), (now) => ({ ...now, most: data.watts }));
  else if (is(offAttested, data)) {
    const { machine, reason, until } = data;
    // Only a person can have looked at the machine.
    const incident = about.isAuto || about.emitted ? undefined : await incidents.of(machine);
    const answers = incident?.state === "open" && { incident: incident.id, run: "", ...momentOf(clock) };
    await settings.setAttestation(machine, { by: about.by, reason, since, until, ...(answers && { answers }) });
  } else if (is(attestationEnded, data)) await settings.setAttestation(data.machine, undefined);
  else if (is(problemAccepted, data)) await acceptFaults(runtime.store, data, { by: about.by, since });
  else if (is(acceptanceWithdrawn, data)) await withdrawAcceptance(runtime.store, data);
  else if (is(functionPaused, data))
    await setPause(runtime.store, key, { isPaused: true, by: about.by, since, ...(data.reason && { reason: data.reason }) });
  else if (is(functionResumed, data)) await setPause(runtime.store, key, { isPaused: false, by: about.by, since });
}

/**
 * Returns the hold to store for a program's request. If the program extends somebody else's hold, the hold keeps its owner and reason.
 * `since` is renewed, so that an earlier release does not end the hold. A hold that a run has set is replaced, because each run of a
 * function has a different name.
 */
function setByProgram(hold: Hold, holds: readonly Hold[]): Hold {
  const existing = holds.find(({ name, scope }) => scope === hold.scope && name === hold.name);
  if (!existing || existing.by === hold.by || existing.by.startsWith("lightsout/") || holdEnd(hold) < holdEnd(existing)) return hold;
  return { ...hold, by: existing.by, reason: existing.reason, extendedBy: hold.by };
}

/** Whether a setting that is to be released already existed at `asOf`. Without `asOf`, whether it exists now. */
const existedAt = (set: { readonly since: string } | undefined, asOf: string | undefined): boolean =>
  set !== undefined && (asOf === undefined || Date.parse(set.since) <= Date.parse(asOf));
