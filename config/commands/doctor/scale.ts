import type { Inventory } from "#adapters/inventory/port.ts";
import { listenHint } from "#adapters/listen-hint.ts";
import { isLoopback } from "#adapters/url-host.ts";
import { listed } from "#events";
import { neverSleeps } from "#functions/shared/fleet/fleet.ts";
import { hasTls } from "../../schema/http.ts";
import type { Config } from "../../schema/schema.ts";
import { policyOf } from "../../wire/policy.ts";
import { type DoctorFinding, failure, ok, warning } from "./check.ts";
import type { ClusterSeen } from "./cluster.ts";
import { bindable } from "./server.ts";

/** Finds pools that scale, but whose machines would never sleep. */
export function checkScale(config: Config, inventory: Inventory): DoctorFinding[] {
  const { scale } = policyOf(config);
  const byPool = Map.groupBy(inventory.machines(), ({ pool }) => pool);
  return Object.entries(config.scale).flatMap(([pool, { min, schedule }]) => {
    const machines = byPool.get(pool) ?? [];
    const [name, size, most] = [`pool ${pool}`, machines.length, Math.max(min, ...schedule.map((one) => one.min))];
    const never = [...Map.groupBy(machines, (machine) => neverSleeps(machine, scale.get(pool)))].flatMap(([why, same]) =>
      why ? warning(name, `${listed(same.map((one) => one.name))} can never sleep: ${why}`, "Ignore this if it is intended") : [],
    );
    const found = [
      ...(config.cluster ? [] : [warning(name, "without a cluster no machine wakes or sleeps", "Set cluster.kubeconfig")]),
      ...(most > size || min === size
        ? [warning(name, `the pool's minimum is ${most} and its size is ${size}, so no machine can sleep`, "Lower min")]
        : []),
      ...never,
    ];
    return found.length > 0 ? found : ok(name, `${size - min} of ${size} machines may sleep once they have passed a drill`);
  });
}

/**
 * The finding for each sleeper, which replaces the checks of its Node and its Talos.
 *
 * @param asleep the sleepers, if a running Lightsout has named them
 */
export function findSleepers(
  { machines, scale }: Config,
  { nodes }: ClusterSeen,
  asleep: readonly string[] | undefined,
): Map<string, DoctorFinding> {
  if (asleep) return new Map(asleep.map((name) => [name, ok("sleep", "the machine is asleep, so its Node and Talos are not checked")]));
  const ready = new Set(nodes?.filter((node) => node.ready === "true").map(({ name }) => name));
  const unsure = warning(
    "sleep",
    "it has no Ready Node, and may be asleep",
    "To be sure, check again while Lightsout runs, with a token in LIGHTSOUT_TOKEN",
  );
  return new Map(
    machines.filter(({ node, pool }) => nodes && Object.hasOwn(scale, pool) && !ready.has(node)).map(({ name }) => [name, unsure]),
  );
}

/** Checks the listener for the clients of nightwatch. */
export async function checkNightwatch({ http, nightwatch, scale }: Config, api: { host: string; runs: boolean }): Promise<DoctorFinding[]> {
  if (!nightwatch) return [];
  const { listen, tls } = nightwatch;
  const [name, place] = ["nightwatch", `${listen.host}:${listen.port}`];
  const trouble = api.runs ? undefined : await bindable(listen);
  if (trouble) return [failure(name, `Lightsout cannot listen on ${place} (${trouble})`, listenHint(trouble, "nightwatch.listen"))];
  if (tls && !hasTls(http.tls, api.host))
    return [failure(name, "nightwatch.tls uses the API's certificate, but the API has no TLS", "Set http.tls: on")];
  if (Object.keys(scale).length === 0)
    return [warning(name, "no pool scales, so no machine can sleep", "Set scale: { by: orders } in a pool")];
  if (tls || isLoopback(listen.host)) return [ok(name, `its API is at ${place}`)];
  return [warning(name, `others on the network can read the token that is sent to ${place}`, "Set nightwatch.tls: true")];
}
