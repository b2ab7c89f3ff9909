import { expect, test } from "vitest";
import { createInventory } from "#adapters/inventory/inventory.ts";
import type { MachineRow } from "#adapters/operator/port.ts";
import { powerKey } from "#events";
import { listMachines, type MachineListOptions } from "#functions/operator/machines.ts";
import { guardsOf, startRig } from "#test/functions/rig.ts";
import { createFakeOperator } from "./operator.ts";
import { createRig } from "./rig.ts";

const all = Array.from({ length: 250 }, (_, index) => `m${index}`);

/** The route over the real list. The machines are in the pools `even` and `odd`, and ten of them share a rack. */
async function fleet() {
  const { runtime, world, worker } = await startRig({ machines: all });
  const machines = all.map((name, index) => ({
    ...world.ports.inventory.machine(name),
    pool: index % 2 === 0 ? "even" : "odd",
    rack: `r${Math.floor(index / 10)}`,
  }));
  const options: MachineListOptions = {
    ...{ runtime, runs: worker.runs, drills: false, pinOf: async () => undefined },
    ports: { ...world.ports, inventory: createInventory({ site: "test", machines }) },
    guardsOver: (sources) => guardsOf(runtime, sources),
  };
  const { send } = createRig({}, { ...createFakeOperator(), machines: (wanted = {}) => listMachines(options, wanted) });
  const get = (query: string) => send("GET", `/v1/machines?${query}`);
  const page = async (query: string) => {
    const { body } = await get(query);
    const rows = body.machines as MachineRow[];
    return { rows, names: rows.map(({ name }) => name), more: body.more };
  };
  return { get, page, runtime };
}

test.each([100, 101, 125, 200, 250])("pages of %i have every machine once, in the order of the inventory", async (limit) => {
  const { page } = await fleet();
  const names: string[] = [];
  for (let left = Math.ceil(all.length / limit); left > 0; left -= 1) {
    const next = await page(`limit=${limit}${names.length > 0 ? `&after=${names.at(-1)}` : ""}`);
    expect(next.more).toBe(left > 1);
    names.push(...next.names);
  }
  expect(names).toEqual(all);
});

test.each([
  ["rack=r1&pool=odd", ["m11", "m13", "m15", "m17", "m19"], false],
  ["pool=odd&limit=2&after=m11", ["m13", "m15"], true],
  ["pool=odd&limit=2&after=m12", ["m13", "m15"], true],
  ["name=m7,m2,m3&pool=odd", ["m7", "m3"], false],
  ["name=m1,m1,m2&limit=1&after=m1", ["m2"], false],
  ["after=m249", [], false],
  ["pool=none", [], false],
])("?%s lists %j", async (query, names, more) => {
  expect(await (await fleet()).page(query)).toMatchObject({ names, more });
});

test.each([
  ["name=m1,nobody", "LO_UNKNOWN_MACHINE"],
  ["after=nobody", "LO_UNKNOWN_MACHINE"],
  ["limit=0", "LO_HTTP_QUERY"],
])("?%s is refused", async (query, code) => {
  expect((await (await fleet()).get(query)).body.code).toBe(code);
});

test("a long list shows each machine with its own records", async () => {
  const { page, runtime } = await fleet();
  await runtime.ledger.change("m210", (now) => ({ ...now, want: "off" }));
  const { rows } = await page("");
  expect(rows.filter(({ objections }) => objections.some(({ guard }) => guard === "ledger"))).toMatchObject([
    { name: "m210", want: "off" },
  ]);
});

test("a BMC is said to be unable to prove off only after its capabilities were read", async () => {
  const { page, runtime } = await fleet();
  const bmc = { at: "2026-01-01T00:00:00.000Z", identity: { uuids: [] }, can: [] };
  await runtime.store.kv.put("seen", powerKey("m1"), { machine: "m1", state: "on", raw: "On" }, 0);
  await runtime.store.kv.put("seen", powerKey("m2"), { machine: "m2", state: "on", raw: "On", bmc }, 0);
  const { rows } = await page("name=m1,m2");
  expect(rows.map(({ objections }) => objections.some(({ guard }) => guard === "bmc"))).toEqual([false, true]);
});
