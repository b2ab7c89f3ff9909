import { z } from "zod";
import { type BaselineView, baselineKinds, baselineStates } from "../../operator/baseline.ts";
import { component, rows } from "../../operator/schema/component.ts";
import { json, type Route, route } from "../route.ts";

const baseline = component<BaselineView>()(
  "Baseline",
  z
    .strictObject({
      machine: z.string(),
      items: rows({
        kind: z.enum(baselineKinds),
        name: z.string(),
        expected: z.string().describe("with its unit; empty if the item has no amount"),
        state: z.enum(baselineStates),
        detail: z.string().exactOptional().describe("what is missing, or why the state is unknown"),
      }),
      ignored: z.array(z.string()).describe("the kinds and items that are not compared"),
    })
    .describe("a machine's baseline, compared with what the machine provides now"),
);

/** A change of a baseline is accepted by an event. */
export const baselineRoutes: readonly Route[] = [
  route({
    id: "getBaseline",
    tag: "machines",
    method: "GET",
    path: "/v1/machines/:name/baseline",
    needs: "viewer",
    summary: "compare a machine with its baseline of devices, links and storage",
    responses: { 200: baseline },
    errors: ["machine"],
    handle: async ({ operator, param }) => json(await operator.baseline(param("name"))),
  }),
];
