import type { Fact, RunName } from "#events";
import type { FakeWorld } from "#functions/testing/mod.ts";

/** A request that reached a machine, with what was true in that moment. */
export interface Sent {
  readonly at: number;
  readonly machine: string;
  readonly verb: string;
  readonly run: string;
  readonly function: string;
  /** The boot that the machine is in, counted. */
  readonly boot: number;
  /** How often it went off so far. */
  readonly offs: number;
  /** Its Node was Ready. */
  readonly served: boolean;
}

/** A run, as far as judges need to know it. */
export interface SeenRun {
  readonly function: string;
  readonly machine: string;
  /** When its order was accepted, or when it began, and the boot that its machine was in then. */
  readonly asked: number;
  readonly boot: number;
  /** A person wants the power cut, whatever runs. */
  readonly hard: boolean;
  /** A person agreed to its next act, or spoke of its last one, so late. */
  agreed: number;
  /** Its first act was journaled then; `undefined` before. */
  acted: number | undefined;
  /** Acts that were done, or may have been. */
  readonly acts: Set<string>;
  cancelled: number | undefined;
  /** When it ended. */
  ended: number | undefined;
  failed: boolean;
  /** What it asked people, and was told yes. */
  readonly yes: string[];
  /** What it has done to the disks of its machine. */
  readonly wrote: Set<string>;
}

/** A word of a person on what a machine should be. */
interface Wanted {
  readonly is: "on" | "off";
  readonly at: number;
  readonly run: string;
  readonly before: Wanted | undefined;
}

/** A person's end of a recovery. */
interface Ended {
  readonly at: number;
  /** The machine had started anew by itself since the recovery began: if it is down, that is another loss. */
  readonly wasBack: boolean;
}

/**
 * What a history looked like from outside: what befell machines, what people said and when that was accepted, and what reached machines.
 * Judges read this and the world, and nothing that Lightsout says of itself, but for whom it has asked.
 */
export interface Observed {
  now(): number;
  readonly sent: readonly Sent[];
  readonly runs: ReadonlyMap<string, SeenRun>;
  /** When something last befell a machine that was not Lightsout's doing. */
  readonly befell: ReadonlyMap<string, number>;
  /** Everything that befell machines, oldest first. */
  readonly failures: readonly { readonly machine: string; readonly at: number }[];
  /** When a machine was last ordered to be started anew, switched or the like. */
  readonly ordered: ReadonlyMap<string, number>;
  readonly wanted: ReadonlyMap<string, Wanted>;
  readonly holds: ReadonlyMap<string, number>;
  readonly retired: ReadonlyMap<string, number>;
  /** Machines that somebody said are off. */
  readonly attested: Set<string>;
  frozen: number | undefined;
  /** Since when the STOP file has been there. */
  stopped: number | undefined;
  /** Machines whose Node a person has cordoned. */
  readonly cordoned: Set<string>;
  /** Recoveries of this machine were ended by a person, for what befell it until then. */
  readonly endedBy: ReadonlyMap<string, Ended>;
  failed(machine: string): void;
  reached(sent: { readonly machine: string; readonly verb: string; readonly run: string }): Sent;
  fact(run: RunName, fact: Fact): void;
  /** A person's word was accepted, and these runs come of it. */
  accepted(type: string, data: Readonly<Record<string, unknown>>, runs: readonly string[]): void;
}

/** What was said, as if the run's order had never been. */
function without(word: Wanted | undefined, run: string): Wanted | undefined {
  if (!word) return undefined;
  const before = without(word.before, run);
  return word.run === run ? before : { ...word, before };
}

const bootOf = (world: FakeWorld, machine: string) => Number(world.machine(machine).kernel().split("-boot-").at(-1));

/** @param world is there before anything can happen in it */
export function createObserved(now: () => number, world: () => FakeWorld): Observed {
  const sent: Sent[] = [];
  const runs = new Map<string, SeenRun>();
  const befell = new Map<string, number>();
  const failures: { readonly machine: string; readonly at: number }[] = [];
  const ordered = new Map<string, number>();
  const wanted = new Map<string, Wanted>();
  const holds = new Map<string, number>();
  const retired = new Map<string, number>();
  const endedBy = new Map<string, Ended>();
  /** By run and digest. */
  const questions = new Map<string, string>();
  /** Orders that were accepted, by the run that will come of them: what their machine was like then. */
  const asked = new Map<string, { readonly at: number; readonly boot: number }>();
  const agree = (run: string) => {
    const one = runs.get(run);
    if (one) one.agreed = now();
  };
  const end = (run: string) => {
    const one = runs.get(run);
    if (!one || one.ended) return;
    one.cancelled ??= now();
    if (!["node-lost", "recover"].includes(one.function)) return;
    const wasBack = bootOf(world(), one.machine) !== one.boot && !sent.some(({ run: by }) => by === run);
    endedBy.set(one.machine, { at: now(), wasBack });
  };
  const words: Readonly<Record<string, (data: Readonly<Record<string, string>>, runs: readonly string[]) => void>> = {
    "freeze-requested": () => {
      observed.frozen ??= now();
    },
    "freeze-released": () => {
      observed.frozen = undefined;
    },
    "hold-requested": ({ name = "" }) => {
      if (!holds.has(name)) holds.set(name, now());
    },
    "hold-released": ({ name = "" }) => {
      holds.delete(name);
      endedBy.delete(name);
    },
    "node-retired": ({ machine = "" }) => void retired.set(machine, now()),
    "off-attested": ({ machine = "" }) => void observed.attested.add(machine),
    "approval-decided": ({ approve, run = "" }) => (approve ? agree(run) : end(run)),
    "run-resume-requested": ({ run = "", word }) => (word === "abandon" ? end(run) : agree(run)),
    "run-cancel-requested": ({ run = "" }) => end(run),
  };
  const orders: Readonly<Record<string, "on" | "off" | undefined>> = {
    "power-cycle": "on",
    "power-on-requested": "on",
    "drill-requested": "on",
    "rebuild-requested": "on",
    "install-requested": "on",
    "power-off-requested": "off",
    "upgrade-requested": undefined,
    "recovery-requested": undefined,
  };

  const observed: Observed = {
    now,
    ...{ sent, runs, befell, failures, ordered, wanted, holds, retired, endedBy },
    cordoned: new Set(),
    attested: new Set(),
    frozen: undefined,
    stopped: undefined,
    failed(machine) {
      befell.set(machine, now());
      failures.push({ machine, at: now() });
    },
    reached({ machine, verb, run }) {
      const one = {
        at: now(),
        machine,
        verb,
        run,
        function: runs.get(run)?.function ?? "?",
        boot: bootOf(world(), machine),
        offs: world().machine(machine).did.off,
        served: world().machine(machine).isReady(),
      };
      sent.push(one);
      return one;
    },
    fact({ run, function: name, key }, fact) {
      if (fact.is === "started") {
        const { hard = false } = fact.event.data as { hard?: boolean };
        const machine = world().ports.inventory.has(key) ? key : "";
        const { at, boot } = asked.get(run) ?? { at: now(), boot: machine === "" ? 0 : bootOf(world(), machine) };
        runs.set(run, {
          function: name,
          machine,
          asked: at,
          boot,
          hard,
          agreed: 0,
          acted: undefined,
          acts: new Set(),
          cancelled: undefined,
          ended: undefined,
          failed: false,
          yes: [],
          wrote: new Set(),
        });
      }
      const one = runs.get(run);
      if (one && fact.is === "intent") {
        one.acted ??= now();
        one.acts.add(`${fact.attempt} ${fact.step}`);
      }
      if (one && fact.is === "outcome" && fact.result === "not-done") one.acts.delete(`${fact.attempt} ${fact.step}`);
      if (one && fact.is === "asked") questions.set(`${run} ${fact.digest}`, fact.ask);
      if (one && fact.is === "decided" && fact.approved) one.yes.push(questions.get(`${run} ${fact.digest}`) ?? "");
      if (!one || fact.is !== "finished") return;
      one.ended = now();
      one.failed = fact.status === "failed";
      // A word that was never carried out goes back to what was before. What was so already needed no act. Who ends a run that has only
      // cordoned its machine takes the word back.
      const isTakenBack = ["cancelled", "denied"].includes(fact.status) && [...one.acts].every((act) => act.endsWith(" cordon"));
      if ((one.acts.size > 0 && !isTakenBack) || fact.status === "ok") return;
      const word = without(wanted.get(one.machine), run);
      if (word) wanted.set(one.machine, word);
      else wanted.delete(one.machine);
    },
    accepted(type, data, begun) {
      words[type]?.(data as Readonly<Record<string, string>>, begun);
      if (!(type in orders)) return;
      const machine = String(data.machine);
      ordered.set(machine, now());
      // An upgrade does not say that a lost machine is wanted back, and a power off even less.
      if (orders[type] === "on" || type === "recovery-requested") endedBy.delete(machine);
      for (const run of begun) asked.set(run, { at: now(), boot: bootOf(world(), machine) });
      const is = orders[type];
      if (is !== undefined) wanted.set(machine, { is, at: now(), run: begun[0] ?? "", before: wanted.get(machine) });
    },
  };
  return observed;
}
