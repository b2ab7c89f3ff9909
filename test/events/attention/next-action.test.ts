import { expect, test } from "vitest";
import { lightsout, nextActionOfGroup, renderProblem } from "#events";
import { lostControlPlanes, problemsOfMachines } from "#events/attention/machines.ts";
import { mergeProblems } from "#events/attention/merge.ts";
import { stillDown, withCurrentAdvice } from "#events/attention/still-down.ts";
import { problemsOfWaits } from "#events/attention/waits.ts";

const since = "2026-01-01T00:00:00.000Z";
const recovery = { run: "r1", function: "node-lost", event: { type: "node-lost" }, status: "waiting", reason: "silent", obligations: [] };
const dark = { silent: { since, why: "no answer" } };
const quarantine = { reason: "it failed", run: "r0", since };
const left = (kind, undo) => ({ run: "r0", obligations: [{ kind, machine: "w", undo }] });
const halfInstalled = left("half-installed", "lightsout rebuild w");
const sick = { kind: "sick", subject: "cause", summary: "cause", cause: "cause", evidence: [], since, isLasting: true, node: "not-ready" };
const repairable = { ...sick, fix: "repair", advice: { commands: [lightsout("repair", "w")] } };
const broken = { ...sick, fix: "manual", advice: { hands: "Check its disk", commands: [lightsout("why", "w")] } };
const fence = (stage) => ({ run: recovery, incident: { manualFence: { stage, cause: "silent-bmc", run: "r1", pods: ["db/db-0"] } } });

/** The records of a site whose machines, which share a rack, are in these states. A machine is lost unless it `isReady`. */
function siteOf(states) {
  const all = Object.entries(states);
  const records = (read) => new Map(all.flatMap(([machine, state]) => (read(state) ? [[machine, { machine, ...read(state) }]] : [])));
  const power = records((state) => state.power);
  return {
    now: Date.parse(since) + 600_000,
    runs: all.flatMap(([key, { run }]) => (run ? { ...run, key } : [])),
    ledger: records(({ entry }) => entry),
    incidents: records(({ incident, isReady }) => !isReady && { state: "open", openedAt: Date.parse(since), ...incident }),
    diagnoses: records(({ diagnosis, entry }) => diagnosis && { ...diagnosis, isQuarantined: Boolean(entry?.quarantine) }),
    power,
    offOrSilent: [...power.values()],
    holds: all.flatMap(([name, { isHeld }]) => (isHeld ? { scope: "machine", name, by: "on-call", since } : [])),
    attested: new Set(records(({ isAttested }) => isAttested).keys()),
    specs: [{ id: "node-lost", aim: "on" }],
    raised: [],
    areNodesStale: all.some(([, { isApiDown }]) => isApiDown),
    isReady: (machine) => states[machine].isReady === true,
    isObserved: (machine) => states[machine].isObserved,
    placeOf: (machine) => ({ pool: "general", rack: "a", domains: [], bmc: {}, ...states[machine].place }),
  };
}

/** Each problem's id and advice. A manual step is shown as its code in brackets. */
function adviceFor(states) {
  const site = siteOf(states);
  const found = [...problemsOfWaits(site), ...problemsOfMachines(site)];
  const due = [...found, ...lostControlPlanes(site, found)];
  const { reported } = mergeProblems({ due, pending: [], plain: [], refused: [], diagnoses: site.diagnoses, site });
  const shorten = ({ code, text }) => (code ? `[${code}]` : text.replace("lightsout ", ""));
  return [...reported.values()].map(renderProblem).map(({ advice, id }) => `${id}: ${advice.map(shorten).join(", ")}`);
}

const states = {
  lost: {},
  "after a declined recovery": { incident: { last: { status: "denied" } } },
  "after a failed recovery": { incident: { last: { status: "failed" } } },
  "after a refused recovery": { incident: { last: { status: "refused" } } },
  "after an observed recovery": { incident: { last: { status: "observed" } } },
  held: { isHeld: true },
  observed: { isObserved: true },
  off: { power: { state: "off", since } },
  "off and observed": { power: { state: "off", since }, isObserved: true },
  "no BMC": { place: { bmc: undefined } },
  "no BMC, attested": { place: { bmc: undefined }, isAttested: true },
  "silent BMC": { power: dark, run: recovery },
  "silent BMC, with outlets": { power: dark, run: recovery, place: { mains: {} } },
  "silent BMC, with outlets, no API": { power: dark, run: recovery, place: { mains: {} }, isApiDown: true },
  "rejected login": { power: { silent: { ...dark.silent, cause: "login" } }, run: recovery, place: { mains: {} } },
  "asked to check": { ...fence("check"), place: { bmc: undefined } },
  "asked to unplug": { ...fence("unplug"), power: dark },
  "confirmed off": { ...fence("confirmed"), power: dark, isAttested: true },
  "may be plugged in": { ...fence("plug-in"), power: dark, isAttested: true },
  repairable: { diagnosis: repairable },
  "broken disk": { diagnosis: broken },
  quarantined: { entry: { quarantine } },
  "quarantined and Ready": { entry: { quarantine }, isReady: true },
  "half installed": { entry: { left: halfInstalled }, diagnosis: broken },
  "half installed and quarantined": { entry: { quarantine, left: halfInstalled }, diagnosis: broken },
  "cordoned and Ready": { entry: { left: left("cordon", "kubectl uncordon w") }, isReady: true },
  "cordoned and lost": { entry: { left: left("cordon", "kubectl uncordon w") } },
  "recovery asks": { run: { ...recovery, status: "asking" } },
  "parked, outcome unknown": { run: { ...recovery, status: "parked" } },
  "parked, nothing sent": { run: { ...recovery, status: "parked", hadNoEffect: true } },
  "control plane in recovery": { place: { role: "control-plane" }, run: recovery },
  "control plane, off": { place: { role: "control-plane" }, run: recovery, power: { state: "off", since } },
  "control plane, repairable": { place: { role: "control-plane" }, run: recovery, diagnosis: repairable },
};

test("the problems and the advice for each state of a machine", () => {
  const lines = Object.entries(states).flatMap(([name, w]) => adviceFor({ w }).map((line) => `${name} -> ${line}`));
  expect(lines.join("\n")).toMatchInlineSnapshot(`
    "lost -> lost/rack a: recover w, why w
    after a declined recovery -> lost/rack a: recover w, why w
    after a failed recovery -> lost/rack a: [check-machine], why w, recover w
    after a refused recovery -> lost/rack a: [other], why w, recover w
    after an observed recovery -> lost/rack a: [power-cycle], why w, trust w ask
    held -> lost/rack a: [ask-holder], why w, release w
    observed -> lost/rack a: [power-cycle], why w, trust w ask
    off -> off/rack a: power on w, power off w
    off and observed -> off/rack a: [power-on], why w, trust w ask, power on w
    no BMC -> lost/rack a: [check-machine], why w, recover w
    no BMC, attested -> lost/rack a: [leave-off], why w
    silent BMC -> bmc-lost/rack a: [check-bmc], why w, doctor
    silent BMC, with outlets -> bmc-lost/rack a: revive w, why w, doctor
    silent BMC, with outlets, no API -> bmc-lost/rack a: [check-bmc], why w, doctor
    rejected login -> bmc-lost/cause:login: [check-bmc], why w, doctor
    asked to check -> lost/rack a: [check-machine], why w
    asked to unplug -> bmc-lost/rack a: [unplug], why w, attest w off --reason "it is unplugged"
    confirmed off -> bmc-lost/rack a: [leave-off], why w
    may be plugged in -> bmc-lost/rack a: [plug-in], why w
    repairable -> lost/rack a: repair w, why w
    broken disk -> lost/rack a: [other], why w, recover w
    quarantined -> quarantine/w: [check-machine], why w, release w
    quarantined and Ready -> quarantine/w: release w, why w
    half installed -> lost/rack a: [check-disk], why w, rebuild w
    half installed -> left/w: [check-disk], why w, rebuild w, show r0
    half installed and quarantined -> quarantine/w: [check-disk], why w, rebuild w
    cordoned and Ready -> left/w: power on w, kubectl uncordon w, show r0
    cordoned and lost -> lost/rack a: recover w, why w
    cordoned and lost -> left/w: recover w, why w, power on w, kubectl uncordon w, show r0
    recovery asks -> question/r1: approve r1, approve r1 --refuse, show r1
    parked, outcome unknown -> parked/r1: [check-outcome], show r1, resume r1 happened, resume r1 did-not-happen, resume r1 abandon
    parked, nothing sent -> parked/r1: [other], show r1, resume r1 did-not-happen, resume r1 happened, resume r1 abandon
    control plane in recovery -> control-plane/w: show r1, why w
    control plane, off -> off/w: power on w, show r1
    control plane, repairable -> control-plane/w: repair w"
  `);
});

test("without the API, a machine's advice is to restore the API, unless its recovery needs none", () => {
  const controlPlane = { place: { role: "control-plane" }, isApiDown: true };
  expect(adviceFor({ w: { isApiDown: true } })).toEqual(["lost/rack a: [other], status, why w"]);
  expect(adviceFor({ w: { ...controlPlane, run: recovery } })).toEqual(["control-plane/w: [other], status, why w"]);
  const run = { ...recovery, event: { type: "control-plane-lost" } };
  expect(adviceFor({ w: { ...controlPlane, run } })).toEqual(["control-plane/w: show r1, why w"]);
});

test("without the API, a diagnosis that stays listed gets current advice", () => {
  const site = siteOf({ w: { isApiDown: true, run: recovery }, sick: { isReady: true } });
  const handsOf = (kind, machine, advice) => withCurrentAdvice(renderProblem({ kind, machines: [machine], ...advice }), site).hands;
  expect(handsOf("down", "w", { commands: [lightsout("show", "r1")] })).toContain("Restore the Kubernetes API");
  expect(handsOf("sick", "sick", repairable.advice)).toContain("Restore the Kubernetes API");
  expect(handsOf("sick", "sick", broken.advice)).toBe("Check its disk");
});

test("a group advises for its first machine that needs a person", () => {
  const site = siteOf({ booting: { run: { ...recovery, switched: { to: "on" } } }, hung: {} });
  expect(nextActionOfGroup(["booting", "hung"], site).commands[0]).toEqual(lightsout("recover", "hung"));
});

test("machines of one rack share a request to check them, but each has its own request to unplug it", () => {
  const [check, unplug] = ["check", "unplug"].map((stage) => ({ ...fence(stage), power: dark }));
  expect(adviceFor({ a: check, b: check })).toEqual(["bmc-lost/rack a: [check-bmc], why a, doctor"]);
  expect(adviceFor({ a: unplug, b: unplug })).toEqual([
    expect.stringMatching(/^bmc-lost.rack a: .*attest a/),
    expect.stringMatching(/^bmc-lost.b: .*attest b/),
  ]);
});

test.for([
  ["between two runs", {}, ["normal"]],
  ["during its recovery", { run: recovery }, ["news"]],
  ["while a guard blocks its recovery", { run: { ...recovery, guard: "storage" } }, ["normal"]],
  ["when it is back", { isReady: true }, []],
  ["when it is held", { isHeld: true }, []],
  ["when it is meant to be off", { entry: { want: "off" } }, []],
  ["when an operator has ended its recovery", { incident: { ended: {} } }, []],
])("a reported machine that no other problem names, %s", ([, w, severities]) => {
  const site = siteOf({ w });
  const reported = [{ down: true, machines: ["w"] }];
  expect(stillDown(reported, [], site).map(({ severity }) => severity)).toEqual(severities);
  expect([stillDown(reported, reported, site), stillDown([], [], site)]).toEqual([[], []]);
});
