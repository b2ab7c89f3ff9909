import { z } from "zod";
import { gpuList } from "../../operator/schema/gpus.ts";
import { jsonList, type Route, route } from "../route.ts";

/** GPUs and their faults. A fault is dismissed by an event. */
export const gpuRoutes: readonly Route[] = [
  route({
    id: "listGpus",
    tag: "machines",
    method: "GET",
    path: "/v1/gpus",
    needs: "viewer",
    summary: "the GPUs as last seen, with their serials, faults and verdicts",
    query: z.strictObject({
      name: z.string().optional().describe("only GPUs of these machines; separated by commas"),
      pool: z.string().optional(),
      rack: z.string().optional(),
      faults: z.boolean().optional().describe("only GPUs that are not healthy"),
    }),
    responses: { 200: gpuList },
    errors: ["machine"],
    async handle({ operator, query: { name, ...filter } }) {
      const { gpus, ...rest } = await operator.gpus({ ...filter, names: name?.split(",") });
      return jsonList("gpus", gpus, rest);
    },
  }),
];
