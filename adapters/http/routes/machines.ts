import { z } from "zod";
import { checkRequested, powerCycle, powerOffRequested, powerOnRequested, repairLevels, repairRequested } from "#events";
import { vendorReport } from "../../operator/schema/gpus.ts";
import { inventoryEntry, machineList } from "../../operator/schema/machine.ts";
import { why } from "../../operator/schema/why.ts";
import { json, jsonList, type Route, route } from "../route.ts";
import { plannable, sendsEvent, submitOrPlan } from "../submit.ts";

const power = z
  .strictObject({
    action: z.enum(["on", "off", "cycle"]),
    hard: z.boolean().optional().describe("forces the power off instead of shutting down the operating system"),
    fence: z.boolean().optional().describe("only with off: forces the power off, and releases the machine's pods and volumes"),
    reason: z.string().optional(),
    confirm: z
      .string()
      .optional()
      .describe("the machine's name, as confirmation; required if it runs Lightsout, would be left half installed, or etcd may need it"),
    interruptFlash: z.string().min(1).optional().describe("the name of a stuck firmware flash to interrupt; this can destroy the board"),
  })
  .refine(({ action, interruptFlash }) => action !== "on" || interruptFlash === undefined, {
    path: ["interruptFlash"],
    message: "interruptFlash does not apply to powering on: leave it out",
  })
  .refine(({ action, hard }) => action !== "on" || hard === undefined, {
    path: ["hard"],
    message: "hard does not apply to powering on: leave it out",
  })
  .refine(({ action, fence }) => action === "off" || fence === undefined, {
    path: ["fence"],
    message: "fence applies only to powering off: leave it out",
  })
  .meta({
    dependentSchemas: { fence: { properties: { action: { const: "off" } } } },
    not: {
      properties: { action: { const: "on" } },
      required: ["action"],
      anyOf: [{ required: ["hard"] }, { required: ["interruptFlash"] }],
    },
  });
const types = { on: powerOnRequested.type, off: powerOffRequested.type, cycle: powerCycle.type } as const;

const repair = z.strictObject({
  level: z.enum(repairLevels).optional().describe("only this level, even if it was tried before"),
  reason: z.string().optional(),
  confirm: z.string().optional().describe("the machine's name, as confirmation; required if it runs Lightsout"),
});

const check = z.strictObject({
  only: z.string().min(1).optional().describe("only the check with this name"),
  reason: z.string().optional(),
  confirm: z.string().optional().describe("the machine's name, as confirmation; required to drain a machine that runs Lightsout"),
});

const filter = z.strictObject({
  name: z.string().optional().describe("only these machines; separated by commas"),
  pool: z.string().optional(),
  rack: z.string().optional(),
  live: z.boolean().optional().describe("queries the BMCs now"),
  limit: z.int().min(1).max(10_000).optional().describe("the maximum number of machines"),
  after: z.string().optional().describe("the last machine of the previous page"),
});

/** Machines: list, explain, power, repair, check. */
export const machineRoutes: readonly Route[] = [
  route({
    id: "listMachines",
    tag: "machines",
    method: "GET",
    path: "/v1/machines",
    needs: "viewer",
    summary: "the machines as last seen: power, node, identity, drill, trust, holds, and the reasons not to act on them",
    query: filter,
    responses: {
      200: machineList,
    },
    errors: ["machine"],
    async handle({ operator, query: { name, ...wanted } }) {
      const { machines, ...rest } = await operator.machines({ ...wanted, ...(name !== undefined && { names: name.split(",") }) });
      return jsonList("machines", machines, rest);
    },
  }),
  route({
    id: "listInventory",
    tag: "machines",
    method: "GET",
    path: "/v1/inventory",
    needs: "viewer",
    summary: "the names and locations of all machines",
    responses: { 200: z.strictObject({ machines: z.array(inventoryEntry) }) },
    handle: async ({ operator }) => json({ machines: operator.inventory() }),
  }),
  route({
    id: "explainMachine",
    tag: "machines",
    method: "GET",
    path: "/v1/machines/:name/why",
    needs: "viewer",
    summary: "why Lightsout did or did not act on the machine",
    responses: { 200: why },
    errors: ["machine"],
    handle: async ({ operator, param }) => json(await operator.why(param("name"))),
  }),
  route({
    id: "listGpuReports",
    tag: "machines",
    method: "GET",
    path: "/v1/machines/:name/gpu-reports",
    needs: "viewer",
    summary: "the machine's reports for the GPU vendor, newest first; generates a report if none is stored",
    query: z.strictObject({ now: z.boolean().default(false).describe("generates a new report") }),
    responses: {
      200: z.strictObject({ reports: z.array(vendorReport) }),
    },
    errors: ["machine"],
    handle: async ({ operator, param, query }) => json({ reports: await operator.vendorReports(param("name"), query.now) }),
  }),
  route({
    ...sendsEvent("switchPower", "machines"),
    method: "POST",
    path: "/v1/machines/:name/power",
    summary: "powers the machine on or off, or power-cycles it",
    ...plannable(power),
    async handle(request) {
      const { action, ...rest } = request.body;
      return submitOrPlan(request, { type: types[action], data: { machine: request.param("name"), ...rest } });
    },
  }),
  route({
    ...sendsEvent("repairMachine", "machines"),
    method: "POST",
    path: "/v1/machines/:name/repair",
    summary: "repairs an unhealthy machine, starting with the least disruptive method",
    notes: "A mass failure or an exhausted budget does not block the repair. All other guards apply.",
    ...plannable(repair),
    handle: (request) => submitOrPlan(request, { type: repairRequested.type, data: { machine: request.param("name"), ...request.body } }),
  }),
  route({
    ...sendsEvent("checkMachine", "machines"),
    method: "POST",
    path: "/v1/machines/:name/check",
    summary: "runs the machine's checks",
    notes: "A Job check drains the machine first. The machine stays cordoned if the check fails.",
    ...plannable(check),
    handle: (request) => submitOrPlan(request, { type: checkRequested.type, data: { machine: request.param("name"), ...request.body } }),
  }),
];
