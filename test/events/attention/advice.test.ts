import { expect, test } from "vitest";
import { commandText, lightsout } from "#events";
import { adviceForQuarantine, withObstacles } from "#events/attention/advice.ts";

const siteWith = ({ entry = {}, isLost = false, power = {}, place = {}, isReady = false, holds = [] } = {}) => ({
  ledger: new Map([["w", { machine: "w", ...entry }]]),
  incidents: new Map(isLost ? [["w", {}]] : []),
  power: new Map([["w", power]]),
  placeOf: () => ({ pool: "workers", domains: [], bmc: {}, ...place }),
  isReady: () => isReady,
  holds,
});
const why = "lightsout why w";
const textsOf = ({ commands }) => commands.map(commandText);
const firstOf = ({ commands, hands }) => [commandText(commands[0]), hands !== undefined];

test.for([
  ["nothing is in its way", "power on", {}, ["lightsout power on w", false]],
  ["its pool is held", "power on", { holds: [{ scope: "pool", name: "workers", by: "kim" }] }, [why, true]],
  ["it is quarantined and serves", "power cycle", { entry: { quarantine: {} }, isReady: true }, ["lightsout release w", false]],
  ["it is meant to be off", "repair", { entry: { want: "off" } }, [why, true]],
  ["it is lost", "gpus repair", { isLost: true }, [why, true]],
  ["it is lost", "firmware", { isLost: true }, [why, true]],
  ["it is held", "drill", { holds: [{ scope: "machine", name: "w", by: "kim" }] }, [why, true]],
  ["it is asleep", "upgrade", { entry: { want: "off", asleep: true } }, ["lightsout upgrade w", false]],
  ["its BMC is silent", "recover", { power: { silent: {} } }, [why, true]],
  ["its BMC is silent, and it has outlets", "recover", { power: { silent: {} }, place: { mains: {} } }, ["lightsout recover w", false]],
])("the first offer when %s, for the order %s", ([, verb, site, expected]) => {
  const advice = withObstacles({ commands: [lightsout(verb, "w")] }, siteWith(site));
  expect(firstOf(advice)).toEqual(expected);
  expect(textsOf(advice)).toContain(`lightsout ${verb} w`);
});

test("the repair of a control plane waits for another that is lost", () => {
  const site = { ...siteWith({ place: { role: "control-plane" } }), incidents: new Map([["cp-2", {}]]), offOrSilent: [] };
  expect(withObstacles({ commands: [lightsout("repair", "w")] }, site)).toMatchObject({ hands: expect.stringContaining("cp-2") });
});

test("a quarantined machine that is down gets a power cycle only if none was tried, and something can cut its power", () => {
  const advise = (after, site) => adviceForQuarantine({ machine: "w", quarantine: { after } }, siteWith(site));
  expect(textsOf(advise("os-restart"))).toEqual(["lightsout release w", "lightsout power cycle w --hard", why]);
  expect(firstOf(advise("os-restart", { place: { bmc: { can: ["on"] } } }))).toEqual([why, true]);
  expect(firstOf(advise(undefined))).toEqual([why, true]);
  expect(firstOf(advise("guard", { isReady: true }))).toEqual([why, true]);
});

test("an order that was just refused gives way to the reason", () => {
  const outcome = { status: "refused", detail: "etcd could lose its majority" };
  const refused = new Map([["w", [{ run: "r1", status: "finished", event: { type: "repair-requested" }, outcome }]]]);
  const adviceFor = (verb) => withObstacles({ commands: [lightsout(verb, "w")] }, siteWith({}), refused);
  expect(adviceFor("repair")).toMatchObject({
    why: expect.stringContaining("majority"),
    commands: [lightsout("show", "r1"), lightsout("repair", "w")],
  });
  expect(textsOf(adviceFor("power on"))).toEqual(["lightsout power on w"]);
});
