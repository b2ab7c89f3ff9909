import { onTestFinished } from "vitest";
import { stringify } from "yaml";
import type { Os } from "#adapters/os/port.ts";
import { parseConfig } from "#config/load.ts";
import { createPowers } from "#config/wire/powers.ts";
import type { ActVerb, Clock, Permit } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import type { Host } from "#test/lab/host.ts";

/** Power control as `lightsout.yaml` gives it, closed when the test ends. `${env:PW}` is `password`. */
export function configured(machines: Record<string, object>, more: { clock: Clock; password: string; hosts?: readonly Host[] }) {
  const { clock, hosts = [], password } = more;
  const config = parseConfig(stringify({ machines }), { file: "lightsout.yaml", folder: "/", env: { PW: password } });
  const os: Os = {
    signsOfLife: async (machine) =>
      hosts.filter(({ name }) => name === machine).map((host) => ({ service: "talos", answered: host.osUp(), seen: "TLS" })),
    probe: async () => ({ answered: false, seen: "no reply" }),
  };
  const powers = createPowers({ machines: config.machines, clock, os, pins: { get: () => undefined, set: () => undefined } });
  onTestFinished(() => powers.close());
  return powers;
}

export const secret = `\${env:PW}`;

export const permitFor = (verb: ActVerb, machine = "w1", gate: Permit["gate"] = async () => undefined): Permit =>
  mintPermit({ run: "r1", step: "s", attempt: 1, machine, verb, gate, signal: new AbortController().signal });
