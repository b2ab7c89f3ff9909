import { z } from "zod";
import { armRow, unknownMachine } from "../../operator/schema/netboot.ts";
import { json, type Route, route } from "../route.ts";

/** What machines may load from the network. Only runs create arms; a person can revoke one. */
export const netbootRoutes: readonly Route[] = [
  route({
    id: "listArms",
    tag: "boot",
    method: "GET",
    path: "/v1/arms",
    needs: "viewer",
    summary: "each machine's last permission to boot from the network, and how it was used",
    notes: "`unknown` has the last 100 unknown machines of the past 7 days, if there are any.",
    responses: { 200: z.strictObject({ arms: z.array(armRow), unknown: z.array(unknownMachine).optional() }) },
    async handle({ operator }) {
      const unknown = (await operator.netboot.unknown?.()) ?? [];
      return json({ arms: await operator.netboot.arms(), ...(unknown.length > 0 && { unknown }) });
    },
  }),
  route({
    id: "disarm",
    tag: "boot",
    method: "DELETE",
    path: "/v1/arms/:name",
    needs: "operator",
    summary: "revokes a machine's permission to boot from the network",
    notes: "The machine then boots from disk.",
    body: z.strictObject({ reason: z.string().optional() }),
    responses: { 200: z.strictObject({ arm: armRow.nullable() }) },
    errors: ["machine"],
    async handle({ body, note, operator, param, who }) {
      const { reason = "no reason given" } = body;
      const arm = await operator.netboot.disarm(param("name"), `${who.name}: ${reason}`);
      if (arm) note({ by: who.name, what: "disarm", machine: arm.machine, detail: reason });
      return json({ arm: arm ?? null });
    },
  }),
  route({
    id: "dnsmasq",
    tag: "boot",
    method: "GET",
    path: "/v1/dnsmasq",
    needs: "viewer",
    summary: "the dnsmasq configuration for the inventory",
    responses: { 200: z.strictObject({ text: z.string() }) },
    errors: ["declared"],
    handle: async ({ operator }) => json({ text: operator.netboot.dnsmasq() }),
  }),
];
