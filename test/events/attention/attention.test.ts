import { expect, test } from "vitest";
import { renderProblem } from "#events";
import { problemsOfMachines } from "#events/attention/machines.ts";
import type { SiteRecords } from "#events/attention/site.ts";
import { problemsOfWaits } from "#events/attention/waits.ts";

const entriesOfMachines = (site) => problemsOfMachines(site).map(renderProblem);

const since = "2026-01-01T00:00:00.000Z";
const silent = ["gpu-01", "gpu-02"].map((machine) => ({ machine, silent: { since, why: "no answer in 3 s" } }));

/** A site with two machines whose BMCs do not answer; one of them is lost. */
const site = {
  now: Date.parse(since) + 600_000,
  runs: [
    {
      run: "r1",
      function: "node-lost",
      key: "gpu-01",
      event: { type: "node-lost", id: "1", source: "s" },
      status: "waiting",
      reason: "no answer",
    },
  ],
  ledger: new Map(),
  incidents: new Map([["gpu-01", { machine: "gpu-01", id: "i", state: "open", reason: "gone", openedAt: Date.parse(since), round: 1 }]]),
  power: new Map(silent.map((seen) => [seen.machine, seen])),
  offOrSilent: silent,
  holds: [],
  attested: new Set(),
  specs: [],
  raised: [],
  placeOf: () => ({ pool: "gpu", rack: "a", domains: [], bmc: true }),
} as unknown as SiteRecords;

test("a silent BMC is urgent if its machine is down, because nobody else can bring it back", () => {
  expect(entriesOfMachines(site)).toMatchObject([
    {
      severity: "urgent",
      machines: ["gpu-01"],
      what: "gpu-01 is down and cannot be recovered: no response from its BMC",
      why: "no answer in 3 s. node-lost of gpu-01 (run r1) is waiting",
    },
    { severity: "normal", machines: ["gpu-02"], what: "gpu-02 is not protected by automatic recovery: no response from its BMC" },
  ]);
});

test.each([
  ["storm", "lightsout recover gpu-01"],
  ["storage", "lightsout cancel r1"],
])("behind the guard %s, the first command that changes something is %s", (guard, command) => {
  const runs = site.runs.map((run) => ({ ...run, guard, obligations: [] }));
  const [{ advice }] = problemsOfWaits({ ...site, power: new Map(), offOrSilent: [], runs }).map(renderProblem);
  expect(advice.find(({ is, readOnly }) => is === "command" && !readOnly).text).toBe(command);
});

test("a machine that is half installed is listed with its remedy, also while a recovery that waits has taken the mark over", () => {
  const half = { kind: "half-installed", machine: "gpu-01", undo: "lightsout rebuild gpu-01" } as const;
  const [run] = site.runs;
  const waits = { ...run, guard: "budget", obligations: [half] } as SiteRecords["runs"][number];
  expect(entriesOfMachines({ ...site, power: new Map(), offOrSilent: [], runs: [waits] })).toMatchObject([
    { id: "left/gpu-01", severity: "urgent", commands: ["lightsout why gpu-01", "lightsout rebuild gpu-01"] },
  ]);
});

test("a sleeper that was removed from the inventory is listed, but not for ever", () => {
  const entries = ["kept", "removed", "retired"].map((machine) => ({ machine, since, want: "off", asleep: machine !== "retired" }));
  const ledger = new Map(entries.map((entry) => [entry.machine, entry])) as SiteRecords["ledger"];
  const after = { ...site, offOrSilent: [], ledger, placeOf: (name: string) => (name === "kept" ? site.placeOf(name) : undefined) };
  expect(entriesOfMachines(after)).toMatchObject([{ id: "removed-asleep", machines: ["removed"] }]);
  expect(entriesOfMachines({ ...after, now: Date.parse("2026-04-01") })).toEqual([]);
});

const withPower = (state: "on" | "off") => {
  const seen = ["gpu-01", "gpu-02"].map((machine) => ({ machine, state, since }));
  const power = new Map(seen.map((one) => [one.machine, one]));
  return { ...site, runs: [], incidents: new Map(), power, offOrSilent: state === "off" ? seen : [] } as unknown as SiteRecords;
};

test.for([
  ["parked", [], ["gpu-02"]],
  ["asking", [{ kind: "cordon", machine: "gpu-01", undo: "" }], ["gpu-02"]],
  ["asking", [], ["gpu-01", "gpu-02"]],
] as const)("a run that is %s with the marks %j leaves %j as switched off by a stranger", ([status, obligations, machines]) => {
  const run = { run: "r1", function: "rebuild", key: "gpu-01", event: { type: "rebuild-requested" }, status, obligations };
  const stopped = { ...withPower("off"), runs: [run], specs: [{ id: "rebuild", aim: "on" }] } as unknown as SiteRecords;
  expect(entriesOfMachines(stopped)).toMatchObject([{ what: expect.stringContaining("nobody requested it"), machines }]);
});

test("a machine that is on although a restored backup requested power off is listed until a person gives a new order", () => {
  const restored = { position: 1, backupAt: "2026-01-01T00:05:00.000Z" };
  const listedWith = (more: object, state: "on" | "off" = "on") => {
    const ledger = new Map([["gpu-01", { machine: "gpu-01", want: "off" as const, since, ...more }]]);
    return entriesOfMachines({ ...withPower(state), offOrSilent: [], ledger, restored });
  };
  expect(listedWith({})).toMatchObject([{ machines: ["gpu-01"], commands: ["lightsout power on gpu-01", "lightsout power off gpu-01"] }]);
  expect(listedWith({}, "off")).toEqual([]);
  for (const more of [{ want: "on" }, { asleep: true }, { since: "2026-01-01T00:06:00.000Z" }]) expect(listedWith(more)).toEqual([]);
});
