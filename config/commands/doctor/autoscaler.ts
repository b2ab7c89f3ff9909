import { X509Certificate } from "node:crypto";
import { listed } from "#events";
import { type AutoscalerConfig, scalerOf } from "../../schema/autoscaler.ts";
import type { Config } from "../../schema/schema.ts";
import { readMutualTls } from "../../wire/autoscaler-tls.ts";
import { broken, type DoctorFinding, judgeExpiry, ok, warning } from "./check.ts";

/** Checks the certificates for cluster-autoscaler, and the pools that it scales. */
export async function checkAutoscaler({ autoscaler, machines, scale }: Config, now: number): Promise<readonly DoctorFinding[]> {
  if (!autoscaler) return [];
  const byPool = Map.groupBy(machines, ({ pool }) => pool);
  const pools = Object.entries(scale).flatMap(([name, written]) => {
    if (scalerOf(written, autoscaler) !== "autoscaler") return [];
    const counts = [...new Set(byPool.get(name)?.map(({ gpus }) => `${gpus}`))];
    if (counts.length <= 1) return ok(`pool ${name}`, "cluster-autoscaler scales it");
    const seen = `its machines differ in their GPUs (${listed(counts)}), but cluster-autoscaler treats them as identical`;
    return warning(`pool ${name}`, seen, "Create a pool for each kind of machine, or set scale.by: lightsout");
  });
  if (pools.length === 0) pools.push(warning("pools", "no pool is scaled by cluster-autoscaler", "Set scale: { min: 1 } in a pool"));
  return [...(await checkTls(autoscaler, now).catch((error: unknown) => [broken("TLS", error)])), ...pools];
}

async function checkTls({ tls }: AutoscalerConfig, now: number): Promise<DoctorFinding[]> {
  if (!tls) return [warning("TLS", "every user of this host can wake machines and put them to sleep", "Set autoscaler.tls")];
  const texts = await readMutualTls(tls);
  return (["cert", "ca"] as const).map((part) =>
    judgeExpiry("TLS", tls[part], Date.parse(new X509Certificate(texts[part]).validTo), now, "Renew it; no restart is needed"),
  );
}
