import { expect, test } from "vitest";
import { z } from "zod";
import { createSessions } from "#adapters/http/mod.ts";
import { routes } from "#adapters/http/routes/mod.ts";
import { builtinEvents, createMemoryStore, defineEvent, systemClock } from "#events";
import { createFakeOperator } from "./operator.ts";
import { bearer, createRig, tokens } from "./rig.ts";

const programs = tokens.map((token) => ({ ...token, program: true }));
const machine = "r740-01";

/** Even the role admin gives a program none of a person's rights. */
function asProgram(more = {}) {
  const notes = [];
  const { operator, send } = createRig({ tokens: programs }, { ...createFakeOperator(), note: (note) => notes.push(note), ...more });
  const call = (method: string, path: string, body: unknown = {}) => send(method, path, body, bearer("admin"));
  return { notes, operator, call, emit: (type: string, data = {}, query = "") => call("POST", `/v1/events${query}`, { type, data }) };
}

test("a program may change things only through these routes", async () => {
  const { call } = asProgram();
  const open: string[] = [];
  for (const { id, method, path } of routes.filter(({ method, needs }) => method !== "GET" && needs !== "nobody"))
    if ((await call(method, path)).status !== 403) open.push(id);
  expect(open.sort().join(" ")).toBe("applyConfig freeze hold identifyMachine sendAlerts sendEvent switchPower testMessages");
});

test.for([
  "approval-decided",
  "run-resume-requested",
  "run-cancel-requested",
  "off-attested",
  "removal-requested",
  "hold-released",
  "gpu-release-requested",
  "gpu-faults-dismissed",
  "baseline-accepted",
  "check-requested",
  "bmc-restart-requested",
  "freeze-released",
  "recovery-requested",
  "recoveries-requested",
  "repair-requested",
  "gpu-repair-requested",
  "trust-changed",
  "function-paused",
  "function-resumed",
  "problem-accepted",
  "acceptance-withdrawn",
  "inventory-accepted",
  "replacement-accepted",
])("a program's %s is refused and audited", async (type) => {
  const { emit, notes, operator } = asProgram();
  expect((await emit(type, { machine })).body).toMatchObject({ status: 403, detail: `A program's token may not send ${type}` });
  expect(notes).toMatchObject([{ by: "admin-name", what: "refused" }]);
  expect(operator.accepted).toEqual([]);
});

const overrides = { confirm: machine, now: true, cycleIfHung: true, skipBootTest: true, planned: true, incident: "a", round: 2 };

test.for(Object.entries(overrides))("a program may set %s in no event and no plan", async ([field, value]) => {
  const { emit } = asProgram();
  const bodies = [{}, { machine }, { version: "v1.36.4" }].map((data) => ({ ...data, [field]: value }));
  const valid = builtinEvents.flatMap(({ schema, type }) =>
    bodies.filter((data) => schema.safeParse(data).success).map((data) => ({ type, data })),
  );
  expect(valid).not.toEqual([]);
  for (const { data, type } of valid)
    for (const query of ["", "?plan=true"]) expect((await emit(type, data, query)).status, type).toBe(403);
});

test("a program's power request is marked, has its own source, and cannot confirm", async () => {
  const { call, operator } = asProgram();
  expect((await call("POST", `/v1/machines/${machine}/power`, { action: "cycle", confirm: machine })).status).toBe(403);
  await call("POST", `/v1/machines/${machine}/power`, { action: "cycle" });
  expect(operator.accepted).toMatchObject([{ isProgram: true, actor: "admin-name", source: "program/admin-name/lightsout/http" }]);
});

test("a program may send a site's own event, without confirm", async () => {
  const own = defineEvent("reseat", { origin: "operator", schema: z.looseObject({}), key: () => "all" });
  const accept = async () => ({ id: "1", position: 1, runs: [], repeated: false });
  const { emit } = asProgram({ events: [...builtinEvents, own], accept });
  expect((await emit("reseat", { slot: 1 })).status).toBe(202);
  expect((await emit("reseat", { confirm: machine })).status).toBe(403);
});

test("a program cannot release a hold by replacing it with a shorter one", async () => {
  const hold = { scope: "machine", name: machine, reason: "disks" };
  const { call } = asProgram({ holds: async () => [{ ...hold, by: "ana", until: new Date(Date.now() + 3_600_000).toISOString() }] });
  expect((await call("POST", "/v1/holds", { ...hold, for: "1s" })).body.detail).toContain("may not shorten the hold");
  expect((await call("POST", "/v1/holds", { ...hold, for: "2h" })).status).toBe(202);
});

test("a program cannot log in, and marking a token ends its sessions", async () => {
  expect((await asProgram().call("POST", "/v1/session", { token: "admin-token" })).status).toBe(403);
  const options = { store: createMemoryStore({ clock: systemClock }), clock: systemClock, people: {} };
  const { secret } = await createSessions({ ...options, tokens }).open({ kind: "token", name: "admin-name" }, "");
  expect(await createSessions({ ...options, tokens: programs }).find(secret)).toBeUndefined();
});
