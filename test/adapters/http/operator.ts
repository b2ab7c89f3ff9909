import type { ArmRow, Health, Held, MachineProblems, MachineRow, OperatorApi, Question } from "#adapters/operator/port.ts";
import {
  type Accepted,
  type AttentionEntry,
  builtinEvents,
  type Entry,
  type Fact,
  type Incoming,
  LightsoutError,
  type RunSummary,
} from "#events";
import { availabilityOf } from "#functions/monitoring/outages/rules/availability.ts";

/** An operator in memory that remembers what it was told. Its runs are written by the test. */
export interface FakeOperator extends OperatorApi {
  readonly accepted: Incoming[];
  readonly planned: Incoming[];
  /** Lights that were asked for. */
  readonly lit: { readonly machine: string; readonly seconds: number; readonly actor: string }[];
  /** Puts a run on the operator, queued. */
  begin(run: string, about?: Partial<RunSummary>): void;
  /** Appends to a run's journal; followers hear it. */
  write(run: string, ...facts: readonly Fact[]): void;
  ask(question: Partial<Question> & { readonly run: string }): Question;
  /** Which runs the next accepted event starts. */
  starts(...runs: readonly string[]): void;
  set(change: {
    frozen?: Awaited<ReturnType<OperatorApi["frozen"]>>;
    health?: Partial<Health>;
    fails?: unknown;
    problems?: MachineProblems["problems"];
    differences?: readonly string[];
    refused?: string;
    unaccepted?: string;
    arm?: ArmRow;
    word?: { counts: boolean; power: string };
    attention?: readonly AttentionEntry[];
    held?: Held;
  }): void;
  /** How many follow a journal now. */
  followers(): number;
}

const at = Date.parse("2026-01-01T00:00:00Z");
export const machineRow: MachineRow = {
  name: "r740-01",
  role: "worker",
  pool: "gpu",
  node: "talos-r740-01",
  status: { state: "ready", states: ["ready"], power: "on", node: "ready", left: [] },
  ready: "true",
  bmc: "redfish 10.0.10.31",
  powerState: "on",
  power: "On",
  identity: "agrees",
  agree: ["inventory", "BMC", "Node"],
  identityDetail: "BMC, Node and inventory agree by uuid",
  witnesses: { inventory: "uuid 4c4c4544-0056-3510-8033-b7c04f4a4e32", bmc: "serial 7V53JN2" },
  canProveOff: true,
  ways: [],
  trust: "ask",
  trustInForce: "ask",
  gpus: "2/2",
  holds: [],
  left: [],
  objections: [{ against: ["recovery"], guard: "trust", says: "ask", reason: "For r740-01, trust is ask" }],
};

export function createFakeOperator(): FakeOperator {
  const runs = new Map<string, { summary: RunSummary; journal: Entry[] }>();
  const listeners = new Map<string, Set<(entry: Entry, seq: number) => void>>();
  const accepted: Incoming[] = [];
  const planned: Incoming[] = [];
  const lit: FakeOperator["lit"] = [];
  const questions: Question[] = [];
  let state: Parameters<FakeOperator["set"]>[0] = {};
  let next: readonly string[] = [];

  const check = (incoming: Incoming) => {
    if (state.fails !== undefined) throw state.fails;
    const definition = builtinEvents.find((event) => event.type === incoming.type);
    if (!definition) throw new LightsoutError("LO_EVENT_UNKNOWN", `unknown event type "${incoming.type}"`);
    if (definition.origin === "internal") throw new LightsoutError("LO_EVENT_FORBIDDEN", `only Lightsout itself may send ${incoming.type}`);
    const parsed = definition.schema.safeParse(incoming.data);
    if (!parsed.success) throw new LightsoutError("LO_EVENT_INVALID", `${incoming.type}: ${parsed.error.issues[0]?.message}`);
    const { machine } = parsed.data as { machine?: string };
    if (machine !== undefined) known(machine);
  };
  const known = (machine: string) => {
    if (machine === machineRow.name) return;
    throw new LightsoutError("LO_UNKNOWN_MACHINE", `There is no machine named "${machine}"`, { hint: `Did you mean ${machineRow.name}?` });
  };
  const answer = (incoming: Incoming): Accepted => {
    check(incoming);
    const id = incoming.id ?? `event-${accepted.length + 1}`;
    const repeated = accepted.some((one) => one.id === id);
    accepted.push({ ...incoming, id });
    return { id, position: accepted.length, runs: next, repeated };
  };

  return {
    site: "test",
    version: "0.0.0",
    events: builtinEvents,
    accepted,
    planned,
    lit,
    now: () => Date.now(),
    accept: async (incoming) => answer(incoming),
    async *runs(machine) {
      const all = [...runs.values()].map(({ summary }) => summary).filter(({ key }) => machine === undefined || key === machine);
      yield* all.toSorted((one, other) => (one.startedAt < other.startedAt ? 1 : -1));
    },
    attention: async () => state.attention ?? [],
    holds: async () => [],
    async held(machine) {
      known(machine);
      return state.held ?? { own: [], others: ["held by me (pool gpu): disks"] };
    },
    feed: {
      position: async () => 0,
      read: async () => ({ events: [], position: 0, isLast: true }),
      recent: async () => ({ events: [], position: 0 }),
      follow: async () => async () => undefined,
    },
    audit: async () => ({ entries: [] }),
    note: () => undefined,
    figures: async () => ({ upToDate: true }),
    status: async () => ({
      site: "lab",
      now: "2026-01-01T00:00:00.000Z",
      ok: true,
      summary: "Nothing needs attention",
      machines: { total: 1, serving: 1, notServing: 0, off: 0, unknown: 0 },
      readiness: { recover: 1, ask: 0, observe: 0, blocked: 0, unknown: 0 },
      unprotected: [],
      problems: [],
      lightsout: { version: "0", store: { ok: true, detail: "" }, controllers: [] },
    }),
    summary: async () => ({ site: "lab", status: "All well", ok: true, machines: 1 }),
    tokens: async () => [{ name: "me", role: "admin", lastUse: { at: "2026-01-01T00:00:00Z", from: "10.0.0.7" } }],
    async run(id) {
      const alike = [...runs.keys()].filter((run) => run.startsWith(id));
      if (runs.has(id) || alike.length < 2) return runs.get(id) ?? runs.get(alike[0] ?? "");
      throw new LightsoutError("LO_RUN_AMBIGUOUS", `The ids of ${alike.length} runs begin with "${id}": ${alike.join(", ")}`);
    },
    async follow(id, onEntry) {
      const mine = listeners.get(id) ?? new Set();
      listeners.set(id, mine.add(onEntry));
      for (const [index, entry] of (runs.get(id)?.journal ?? []).entries()) onEntry(entry, index + 1);
      return async () => void mine.delete(onEntry);
    },
    questions: async () => questions,
    inventory: () => [
      { name: "r740-01", pool: "gpu", rack: "a" },
      { name: "r740-02", pool: "gpu", rack: "b" },
      { name: "cp-01", pool: "control" },
    ],
    async machines() {
      if (state.fails !== undefined) throw state.fails;
      return { machines: [machineRow], more: false, now: "2026-01-01T00:02:00.000Z", readAt: "2026-01-01T00:00:00.000Z" };
    },
    outage: async () => ({
      now: "2026-01-01T00:03:00Z",
      lost: [{ machine: machineRow.name, since: "2026-01-01T00:00:00Z", state: "node-lost is waiting: storm", run: "run-1" }],
      of: 10,
      common: [{ what: "switch:a", lost: 1, of: 5 }],
      storms: ["the fleet"],
    }),
    async why(machine) {
      known(machine);
      return {
        machine,
        now: "2026-01-01T00:03:00Z",
        attention: state.attention ?? [],
        ledger: { machine, want: "on" },
        trust: "ask",
        trustInForce: "ask",
        holds: ["held by me (pool gpu): disks"],
        refusedBoots: [],
        ways: [],
        left: [],
        silent: [],
        runs: [],
        answer: `${machine} is held.`,
      };
    },
    async plan(incoming) {
      check(incoming);
      planned.push(incoming);
      const verdicts = [{ guard: "trust", says: "ask", reason: "trust is ask" }] as const;
      return [{ function: "power-cycle", steps: [{ step: "power off", what: "cuts the power", verdicts }], stops: "a person is asked" }];
    },
    reload: async () => ({ changes: ["adds r740-02"], warnings: [], sharedStore: true }),
    testMessages: async ({ person = "sam" }) => [{ person, service: "ntfy" }],
    attested: async () => state.word ?? { counts: true, power: "off, attested" },
    async identify(machine, seconds, actor) {
      if (state.fails !== undefined) throw state.fails;
      known(machine);
      lit.push({ machine, seconds, actor });
    },
    async eventLog(machine) {
      known(machine);
      return [{ at: "2026-01-01T00:00:00Z", severity: "critical", message: "AC lost", power: "ac-lost" }];
    },
    async crashes(machine) {
      known(machine);
      return [{ outage: 1, start: "2026-01-01T00:00:00Z", texts: [{ source: "console", lines: ["POST"] }] }];
    },
    async openConsole({ machine }, { ended, output }) {
      known(machine);
      output(Buffer.from("POST\r\n"));
      ended("the BMC has closed it");
      return { id: "console-1", close: async () => undefined };
    },
    transcripts: {
      async startTranscript(machine) {
        known(machine);
        return true;
      },
      async endTranscript(machine) {
        known(machine);
        const head = { format: "lightsout-transcript-1", lightsout: "0.0.0", source: "drill", protocol: "ipmi" } as const;
        return { ...head, product: {}, settings: {}, steps: [], power: [], traffic: [] };
      },
    },
    typeOnConsole: async ({ machine }) => void known(machine),
    dead: async () => ({
      dead: [{ seq: 7, at: "2026-01-01T00:00:00Z", reason: "no such machine", event: { type: "node-lost" } }],
      older: true,
    }),
    functions: async () => [{ id: "node-lost", builtin: true, trigger: "node-lost", open: 0, recent: [] }],
    async deadEvent(seq) {
      if (seq === 7) return { type: "node-lost", data: { machine: machineRow.name }, cause: "dead-7" };
      if (seq === 8) return { type: "trust-changed", data: { scope: "machine", name: machineRow.name, trust: "auto" }, cause: "dead-8" };
      throw new LightsoutError("LO_DEAD_UNKNOWN", `there is no dead letter ${seq}`);
    },
    configs: {
      async show(machine) {
        known(machine);
        return "machine:\n    type: worker\n    token: (hidden)\n";
      },
      async problems(machine) {
        if (machine !== undefined) known(machine);
        return [{ machine: machineRow.name, problems: state.problems ?? [] }];
      },
      refused: () => state.refused,
      unaccepted: () => state.unaccepted,
      async diff(machine) {
        known(machine);
        return state.differences ?? [];
      },
    },
    netboot: {
      arms: async () => (state.arm ? [state.arm] : []),
      async disarm(machine, why) {
        known(machine);
        const { arm } = state;
        if (!arm || arm.state === "consumed") return arm;
        const disarmed: ArmRow = {
          ...arm,
          state: "disarmed",
          evidence: [...arm.evidence, { stage: "disarmed", at: "2026-01-01T00:10:00.000Z", detail: why }],
        };
        state = { ...state, arm: disarmed };
        return disarmed;
      },
      dnsmasq: () => "port=0\ninterface=eth0\n",
    },
    vendorReports: async (machine) => [{ at: "2026-01-01T00:00:00Z", text: `GPU report for ${machine}\nXid 79` }],
    snapshots: async () => [
      { name: "lab-1.db", bytes: 4096, sha256: "0".repeat(64), at: "2026-01-01T00:00:00.000Z", where: "/srv/etcd/lab-1.db" },
    ],
    frozen: async () => state.frozen,
    clearOutages: async () => undefined,
    report: async ({ since }) => ({
      since: new Date(since).toISOString(),
      until: new Date(at).toISOString(),
      total: { machines: 0, ...availabilityOf([], { span: [since, at], observedMs: () => 0 }) },
      unobserved: [],
      pools: [],
      machines: [],
      causes: [],
      patterns: [],
      timeline: [],
      outages: [],
    }),
    capacity: async () => ({ now: new Date(at).toISOString(), pools: [], machines: [], causes: [], watts: { unmeasured: 0 }, ups: [] }),
    baseline: async (machine) => ({ machine, items: [], ignored: [] }),
    gpus: async () => ({ now: new Date(at).toISOString(), table: { url: "", read: "" }, gpus: [] }),
    whyPod: async (pod) => ({ pod, reason: "unwatched", answer: "No pool scales", others: [] }),
    async shadow(days) {
      return { days, totals: { decided: 0, cameBackAlone: 0, switchedLater: 0, heldBack: 0, open: 0 }, rows: [] };
    },
    async health() {
      if (state.fails !== undefined) throw state.fails;
      const cluster = { ok: true, detail: "reachable" };
      const store = { ok: true, detail: "memory" };
      const attention = { urgent: 0, normal: 0, news: 0 };
      return { ok: true, store, cluster, runs: { working: 0, parked: 0 }, frozen: false, attention, upToDate: true, ...state.health };
    },
    begin(run, about = {}) {
      const time = new Date(at + runs.size * 1000).toISOString();
      const event = { type: "power-cycle", id: "e", source: "s" };
      const names = { run, function: "power-cycle", key: machineRow.name, subject: `power-cycle.${run}`, event, worker: "w" };
      const summary = {
        ...names,
        status: "queued",
        reason: "accepted",
        startedAt: time,
        updatedAt: time,
        obligations: [],
        ...about,
      } as const;
      runs.set(run, { summary, journal: [] });
    },
    write(run, ...facts) {
      const journal = runs.get(run)?.journal ?? [];
      for (const fact of facts) {
        const seq = journal.push({ ...fact, v: 1, id: String(journal.length), by: "w", at: at + journal.length * 1000 });
        for (const listener of listeners.get(run) ?? []) listener(journal[seq - 1] as Entry, seq);
      }
    },
    ask(about) {
      const defaults = { function: "power-cycle", machine: machineRow.name, step: "agree", nonce: "nonce-1", digest: "digest-1" };
      const plan = { off: machineRow.name };
      const question = { ...defaults, ask: "Cycle r740-01?", plan, from: "operators", until: "2026-01-02T00:00:00Z", ...about };
      questions.push(question);
      return question;
    },
    starts(...ids) {
      next = ids;
    },
    set(change) {
      state = { ...state, ...change };
    },
    followers: () => [...listeners.values()].reduce((sum, one) => sum + one.size, 0),
  };
}

/** Facts that tests write. */
export const parkedFact = (step = "power off"): Fact => ({ is: "parked", step, reason: "the BMC is silent", undo: ["look"], position: 1 });
export const finishedFact = (status: Extract<Fact, { is: "finished" }>["status"] = "ok"): Fact => ({ is: "finished", status });
