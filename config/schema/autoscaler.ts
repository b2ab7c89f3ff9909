import type { z } from "zod";
import { isLoopback } from "#adapters/url-host.ts";
import { path, section, text } from "#adapters/values.ts";
import { listen } from "./address.ts";
import type { Finding } from "./problem.ts";
import type { ScaleConfig } from "./scale.ts";

/** `autoscaler`: where cluster-autoscaler reaches Lightsout. */
export const autoscaler = section({
  listen: listen.describe("Host and port for its externalgrpc provider; beyond loopback it needs tls."),
  tls: section({
    cert: path.describe("File with the certificate of Lightsout and its chain, PEM."),
    key: path.describe("File with the key of that certificate, PEM."),
    ca: path.describe("File with a certificate authority, PEM. Whoever has a certificate from it may wake machines and put them to sleep."),
  })
    .optional()
    .describe("Mutual TLS. The files are read again every minute."),
  gpuLabel: text("the key of a label").prefault("nvidia.com/gpu.present").describe("The label that Nodes with GPUs have."),
}).refine((given) => given.tls !== undefined || isLoopback(given.listen.host), {
  path: ["listen"],
  message: "This is reachable from other hosts, and there is no tls",
  params: { fix: "Write autoscaler.tls: { cert, key, ca }, or listen on 127.0.0.1" },
});

export type AutoscalerConfig = z.output<typeof autoscaler>;

/** Who scales a pool. */
export const scalerOf = ({ by }: ScaleConfig, configured: AutoscalerConfig | undefined) => by ?? (configured ? "autoscaler" : "lightsout");

/** What cluster-autoscaler cannot work with in the `scale` of a pool. */
export function scalerProblem(scale: ScaleConfig, configured: AutoscalerConfig | undefined): Finding | undefined {
  if (scalerOf(scale, configured) !== "autoscaler") return undefined;
  if (!configured)
    return { path: ["by"], message: "The key autoscaler is missing", fix: "Write autoscaler: { listen, tls }, or remove this" };
  const message = "cluster-autoscaler stops when many Nodes are not Ready, as those of sleepers would be";
  return scale.node === "keep" ? { path: ["node"], message, fix: "Remove this, or write by: lightsout" } : undefined;
}
