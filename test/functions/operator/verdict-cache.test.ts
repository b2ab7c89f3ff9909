import { expect, test } from "vitest";
import { createFleetPicture } from "#events/state/fleet-picture.ts";
import { listMachines } from "#functions/operator/machines.ts";
import { surveyReadiness } from "#functions/operator/readiness/survey.ts";
import { createVerdictCache, guardScopes } from "#functions/operator/verdict-cache.ts";
import { hardwareOf } from "#functions/shared/fleet/drills.ts";
import { createFlashes } from "#functions/shared/records/firmware.ts";
import { startRig } from "../rig.ts";

const minutes = 60_000;
const names = Array.from({ length: 30 }, (_, index) => `m${index}`);
const by = { by: "alice", reason: "a test", since: "2026-01-01T00:00:00.000Z" };

/** Drilled machines, as an instance sees them that has a picture of its own, runs no controller and makes none of the changes. */
async function startSite({ extraGuard } = {}) {
  const rig = await startRig({ machines: names, watch: ["power"], drills: true });
  const { clock, ports, runtime, worker } = rig;
  for (const name of names) {
    const drill = { run: "before", offMs: 5000, bootMs: 40_000, gpus: 0, hardware: await hardwareOf(name, ports), at: by.since };
    await runtime.settings.setDrill(name, drill);
  }
  await clock.sleep(2 * minutes);
  const asked = [];
  const counted = (guard) => {
    const count = (judge) => (intent) => {
      asked.push(intent.machine);
      return judge(intent);
    };
    return { ...guard, check: count(guard.check), ...(guard.preview && { preview: count(guard.preview) }) };
  };
  const sources = {
    runtime: { ...runtime, picture: createFleetPicture(runtime.store, clock) },
    runs: worker.runs,
    ports,
    drills: true,
    pinOf: async () => undefined,
    guardsOver: (look) => [...rig.guardsOver(look), ...(extraGuard ? [extraGuard] : [])].map(counted),
  };
  const rows = createVerdictCache();
  const recoveries = createVerdictCache();
  const list = async () => (await listMachines({ ...sources, cache: rows }, {})).machines;
  const survey = async () => (await surveyReadiness({ ...sources, cache: recoveries })).map(({ readiness }) => readiness);
  /** The machines that a guard is asked about. */
  const judgedBy = async (read) => {
    asked.length = 0;
    await read();
    return [...new Set(asked)];
  };
  /** The readiness of m7, after checking that the caches change no row, when they are filled and when they are used. */
  const shown = async () => {
    const fresh = (await listMachines(sources, {})).machines;
    for (let round = 0; round < 2; round += 1) {
      expect(await list()).toEqual(fresh);
      expect(await survey()).toEqual(fresh.map(({ readiness }) => readiness));
    }
    return fresh[7].readiness.code ?? fresh[7].readiness.state;
  };
  return { ...rig, rig, box: rig.world.machine("m7"), settings: runtime.settings, asked, list, survey, judgedBy, shown };
}

test.each(["list", "survey"])("a second %s asks the guards about one machine of each group, and those that have changed", async (which) => {
  const site = await startSite();
  expect(await site.judgedBy(site[which])).toEqual(names);
  const first = site.asked.length;
  // Leases are renewed and BMCs are read meanwhile.
  await site.clock.sleep(5 * minutes);
  expect(await site.judgedBy(site[which])).toEqual(["m0"]);
  expect(site.asked.length).toBeLessThan(first / names.length);
  site.box.node.unschedulable = true;
  expect(await site.judgedBy(site[which])).toEqual(["m0", "m7"]);
  expect(await site.judgedBy(site[which])).toEqual(["m0"]);
});

const until = ({ clock }, ms) => new Date(clock.now() + ms).toISOString();
async function spend({ clock, runtime }, budget) {
  for (let use = 0; use < 100; use += 1) await runtime.reservations.reserve(budget, `run-${use}`, clock.now(), () => true);
}

const changes = [
  ["a hold", "hold", ({ settings }) => settings.setHold({ scope: "machine", name: "m7", ...by })],
  ["a hold on everything", "hold", ({ settings }) => settings.setHold({ scope: "all", name: "all", ...by })],
  ["a hold on the Node", "hold", ({ box }) => Object.assign(box.node, { hold: { reason: "a test" } })],
  ["a freeze", "freeze", ({ settings }) => settings.setFreeze(by)],
  ["a STOP file", "freeze", ({ rig }) => Object.assign(rig, { stopFile: "/STOP" })],
  ["the machine's trust", "trust", ({ settings }) => settings.setTrust("machine", "m7", "ask", "alice")],
  ["the pool's trust", "trust", ({ box, settings }) => settings.setTrust("pool", box.facts.pool, "observe", "alice")],
  ["a voided drill", "drill-lapsed", async ({ settings }) => settings.setDrill("m7", { ...(await settings.drill("m7")), voided: true })],
  ["a cordon", "maintenance", ({ box }) => Object.assign(box.node, { unschedulable: true })],
  ["another uuid", "identity", ({ box }) => Object.assign(box.node, { systemUUID: "4c4c4544-0042-3010-8057-b4c04f4e3933" })],
  [
    "a quarantine",
    "quarantined",
    ({ runtime }) => runtime.ledger.change("m7", (entry) => ({ ...entry, quarantine: { ...by, run: "before" } })),
  ],
  ["a flash", "firmware", ({ clock, runtime }) => createFlashes(runtime.store, clock.now).start("m7", { name: "bios", run: "before" })],
  ["the machine's spent budget", "budget", (site) => spend(site, "machine/m7")],
  ["the fleet's spent budget", "budget", (site) => spend(site, "fleet")],
  [
    "a silent BMC",
    "bmc-unreachable",
    ({ box, clock }) => {
      box.bmc.silent = true;
      return clock.sleep(3 * minutes);
    },
  ],
  [
    "a mass failure of other machines",
    "storm",
    ({ clock, world }) => {
      for (const name of names.slice(15)) world.machine(name).hang();
      return clock.sleep(2 * minutes);
    },
  ],
];

test.each(changes)("%s shows at once", async (_, code, change) => {
  const site = await startSite();
  expect(await site.shown()).toBe("recover");
  await change(site);
  expect(await site.shown()).toBe(code);
});

test.each([
  ["hold", (site) => site.settings.setHold({ scope: "machine", name: "m7", ...by, until: until(site, minutes) }), 2 * minutes],
  ["budget", (site) => spend(site, "fleet"), 25 * 60 * minutes],
])("a %s ends with time alone", async (code, change, ms) => {
  const site = await startSite();
  await change(site);
  expect(await site.shown()).toBe(code);
  await site.clock.sleep(ms);
  expect(await site.shown()).toBe("recover");
});

test("a freeze that begins and ends during a list does not stay in the cache", async () => {
  let during = () => undefined;
  const check = async ({ machine }) => {
    if (machine === "m7") during();
    return { says: "allow", reason: "it only watches" };
  };
  const site = await startSite({ extraGuard: { name: "pet", check } });
  during = () => Object.assign(site.rig, { stopFile: "/STOP" });
  expect((await site.list()).at(-1).readiness.code).toBe("freeze");
  during = () => undefined;
  site.rig.stopFile = undefined;
  expect(await site.shown()).toBe("recover");
});

test("a guard without a scope is asked about every machine, and its failure reads as unknown until it ends", async () => {
  let fails = false;
  const check = async ({ machine }) => {
    if (fails && machine === "m7") throw new Error("no data");
    return { says: "allow", reason: "it has data" };
  };
  const site = await startSite({ extraGuard: { name: "new", check } });
  expect(await site.shown()).toBe("recover");
  fails = true;
  expect(await site.shown()).toBe("unchecked");
  expect((await site.list())[7].readiness.state).toBe("unknown");
  fails = false;
  expect(await site.shown()).toBe("recover");
});

test("no machine reads as protected while the cluster does not answer", async () => {
  const site = await startSite();
  expect(await site.shown()).toBe("recover");
  site.world.api.reachable = false;
  expect(await site.shown()).toBe("cluster");
});

test("every standard guard has a scope", async () => {
  const { runtime } = await startRig({ machines: ["m0"] });
  expect(Object.keys(guardScopes)).toEqual(expect.arrayContaining(runtime.guards.map(({ name }) => name)));
});
