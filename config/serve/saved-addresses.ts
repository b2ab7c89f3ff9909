import { isIP } from "node:net";
import { z } from "zod";
import { createResolver, type OpenResolver, type ResolverOptions } from "#adapters/dns/resolver.ts";
import { systemClock } from "#events";
import type { Environment } from "../schema/secret.ts";
import { openStateRecord } from "./failure-record.ts";

const schema = z.record(z.string(), z.object({ addresses: z.array(z.string().refine((text) => isIP(text) > 0)), day: z.int() }));

/** The resolver of `lightsout serve`. It saves its addresses in a file, because NATS and the notice of a failed start need them too. */
export const openResolver = (configFile: string, env: Environment, system: SystemLookup = {}): OpenResolver =>
  createResolver({ clock: systemClock, saved: openStateRecord("addresses", schema, configFile, env), ...system });

type SystemLookup = Pick<ResolverOptions, "lookup" | "servers">;
