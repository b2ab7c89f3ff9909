import { z } from "zod";
import { snapshot } from "../../operator/schema/fleet.ts";
import { json, type Route, route } from "../route.ts";

/** Lists the stored snapshots of etcd. Taking and restoring one is requested with an event. */
export const snapshotRoutes: readonly Route[] = [
  route({
    id: "listSnapshots",
    tag: "boot",
    method: "GET",
    path: "/v1/snapshots",
    needs: "viewer",
    summary: "the stored etcd snapshots, newest first",
    responses: { 200: z.strictObject({ snapshots: z.array(snapshot) }) },
    errors: ["snapshots"],
    handle: async ({ operator }) => json({ snapshots: await operator.snapshots() }),
  }),
];
