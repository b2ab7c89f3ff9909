import { z } from "zod";
import { gpuRemedies, gpuStates } from "../../operator/gpus.ts";
import type { GpuList } from "../../operator/port.ts";
import { jsonList, type Route, route } from "../route.ts";
import { component, rows } from "../schema/component.ts";
import { timestamp } from "../schema/run.ts";

const text = z.string().exactOptional();

const faults = rows({
  id: z.string(),
  cause: z.string(),
  code: z.string().describe("the cause without its explanation, such as Xid 48"),
  remedy: z.enum(gpuRemedies),
  why: z.string(),
  fatalToAll: z.boolean().describe("jobs on the other GPUs of the machine cannot be relied on either"),
  openedAt: timestamp,
  driver: text,
  signs: rows({
    source: z.enum(["kernel", "nvsentinel", "dra", "bmc", "count", "hint"]),
    text: z.string(),
    count: z.int(),
    firstAt: timestamp,
    lastAt: timestamp,
  }),
  repairs: rows({ how: z.enum(["reboot", "cold-cycle", "mains"]), run: z.string(), at: timestamp }),
  ended: z.strictObject({ how: z.enum(["repaired", "gone", "given-up", "dismissed"]), why: z.string(), at: timestamp }).exactOptional(),
}).describe("open faults and faults of the last 90 days, newest first");

const gpuList = component<GpuList>()(
  "Gpus",
  z
    .strictObject({
      now: timestamp,
      table: z
        .strictObject({ url: z.string(), read: z.string() })
        .describe("the source of the verdicts, and the date on which it was read"),
      gpus: rows({
        machine: z.string(),
        pool: z.string(),
        address: text.describe("the PCI address; absent for faults that do not identify a GPU"),
        uuid: text,
        serial: text,
        model: text,
        driver: text,
        state: z.enum(gpuStates),
        why: text.describe("why the state is `lemon` (out of service) or `unknown`"),
        faults,
      }),
    })
    .describe("GPUs as last seen"),
);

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
