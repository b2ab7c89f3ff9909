import type { z } from "zod";
import { isLoopback } from "#adapters/url-host.ts";
import { path, section, text } from "#adapters/values.ts";
import { listen } from "./address.ts";
import type { ConfigFinding } from "./problem.ts";
import type { ScaleConfig } from "./scale.ts";

/** `autoscaler`: where cluster-autoscaler reaches Lightsout. */
export const autoscaler = section({
  listen: listen.describe("Host and port for the externalgrpc provider of cluster-autoscaler. A non-loopback address requires tls."),
  tls: section({
    cert: path.describe("PEM file with Lightsout's certificate chain."),
    key: path.describe("PEM file with the certificate's private key."),
    ca: path.describe(
      "PEM file with a CA certificate. Any client with a certificate from this CA can wake machines and put them to sleep.",
    ),
  })
    .optional()
    .describe("Mutual TLS. The files are reloaded every minute."),
  gpuLabel: text("the key of a label").prefault("nvidia.com/gpu.present").describe("The label that identifies GPU Nodes."),
}).refine((given) => given.tls !== undefined || isLoopback(given.listen.host), {
  path: ["listen"],
  message: "This address is reachable from other hosts, but tls is not set",
  params: { fix: "Set autoscaler.tls: { cert, key, ca }, or listen on 127.0.0.1" },
});

export type AutoscalerConfig = z.output<typeof autoscaler>;

/** Who scales a pool. */
export const scalerOf = ({ by }: ScaleConfig, configured: AutoscalerConfig | undefined) => by ?? (configured ? "autoscaler" : "lightsout");

/** Finds a key in a pool's `scale` that does not work with the pool's scaler. */
export function scalerProblem(scale: ScaleConfig, configured: AutoscalerConfig | undefined): ConfigFinding | undefined {
  const scaler = scalerOf(scale, configured);
  if (scale.consolidate && scaler !== "lightsout") {
    const reason = scaler === "orders" ? "its machines sleep only on request" : "cluster-autoscaler scales it";
    const message = `Lightsout cannot consolidate this pool, because ${reason}`;
    return { path: ["consolidate"], message, fix: "Remove this key, or set by: lightsout" };
  }
  if (scaler !== "autoscaler") return undefined;
  if (!configured)
    return { path: ["by"], message: "The key autoscaler is missing", fix: "Set autoscaler: { listen, tls }, or remove this key" };
  const message = "The Nodes of sleeping machines would stay NotReady, and cluster-autoscaler stops when many Nodes are not Ready";
  return scale.node === "keep" ? { path: ["node"], message, fix: "Remove this key, or set by: lightsout" } : undefined;
}
