import { z } from "zod";
import { configRolloutRequested, inventoryAccepted, present } from "#events";
import { machineProblems, skippedCheck } from "../../operator/schema/config.ts";
import { accepted as acceptedSchema } from "../../operator/schema/fleet.ts";
import { json, type Route, route } from "../route.ts";
import { accepted, plannable, sendsEvent, submit, submitOrPlan } from "../submit.ts";

const machine = z.string();

/**
 * What machines are declared to run, and whether the newest configuration is in force. No response contains secrets. Reading the rest of a
 * configuration requires the role `operator`.
 */
export const configRoutes: readonly Route[] = [
  route({
    id: "checkConfig",
    tag: "machines",
    method: "GET",
    path: "/v1/config/check",
    needs: "viewer",
    summary: "the problems in the machine configuration of every machine, or of one, and in a newer lightsout.yaml",
    query: z.strictObject({ machine: machine.min(1).optional() }),
    responses: {
      200: z.strictObject({
        file: z.string().optional().describe("The path of lightsout.yaml on the server."),
        refused: z.string().optional().describe("Why the newest lightsout.yaml is not in use."),
        machines: z.array(machineProblems),
        notChecked: z.array(skippedCheck).optional().describe("The skipped machines, by reason."),
      }),
    },
    errors: ["machine", "declared"],
    handle: async ({ operator, query }) => {
      const refused = operator.configs.refused();
      const machines = await operator.configs.problems(query.machine);
      const notChecked = (query.machine === undefined && operator.configs.notChecked?.()) || [];
      return json({ ...present({ file: operator.configs.file, refused }), machines, ...(notChecked.length > 0 && { notChecked }) });
    },
  }),
  route({
    ...sendsEvent("acceptInventory", "machines", "inventory"),
    method: "POST",
    path: "/v1/config/accept",
    needs: "admin",
    summary: "accepts a new machines file even though many known machines are missing from it",
    notes: "`GET /v1/config/check` shows which machines, and the id of the file. This accepts only that file, not a later one.",
    body: inventoryAccepted.schema,
    responses: { 202: acceptedSchema },
    handle: async (request) => accepted(await submit(request, { type: inventoryAccepted.type, data: request.body })),
  }),
  route({
    ...sendsEvent("applyConfig", "machines", "machine"),
    ...plannable(configRolloutRequested.schema),
    method: "POST",
    path: "/v1/config/apply",
    summary: "rolls out the declared configuration to the specified machines or pool, or to all machines by default",
    notes: "The run shows the differences and waits for an approval.",
    handle: (request) => submitOrPlan(request, { type: configRolloutRequested.type, data: request.body }),
  }),
  route({
    id: "showConfig",
    tag: "machines",
    method: "GET",
    path: "/v1/machines/:name/config",
    needs: "operator",
    summary: "the machine's declared configuration, without secrets",
    notes: "`(hidden)` replaces each secret.",
    responses: { 200: z.strictObject({ machine, text: z.string().describe("YAML") }) },
    errors: ["machine", "declared"],
    handle: async ({ operator, param }) => json({ machine: param("name"), text: await operator.configs.show(param("name")) }),
  }),
  route({
    id: "diffConfig",
    tag: "machines",
    method: "GET",
    path: "/v1/machines/:name/config/diff",
    needs: "operator",
    summary: "the differences between the machine's running and declared configuration, one per line; queries the machine",
    responses: { 200: z.strictObject({ machine, differences: z.array(z.string()) }) },
    errors: ["machine", "declared", "talos"],
    handle: async ({ operator, param }) => json({ machine: param("name"), differences: await operator.configs.diff(param("name")) }),
  }),
];
