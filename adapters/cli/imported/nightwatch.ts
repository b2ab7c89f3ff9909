import type { ImportedNode } from "#adapters/inventory/mod.ts";
import { type BmcKind, drivers, kindCalled } from "#adapters/power/drivers.ts";
import { Failure } from "../failure.ts";

/** A part of `lightsout.yaml`, ready to be written. */
interface Section {
  readonly defaults?: { readonly bmc: Partial<Login> };
  readonly machines: Readonly<Record<string, object>>;
}

/** References to environment variables, never their values. */
interface Login {
  readonly user: string;
  readonly password: string;
}

/** How Lightsout talks to a BMC of one of Nightwatch's types, if it can. `plain` means without TLS. */
function drivenAs({ plain, type }: ImportedNode["bmc"]): { readonly kind: BmcKind; readonly plain: boolean } | undefined {
  const kind = type === "wol" ? undefined : kindCalled(type);
  // Nightwatch speaks to AMT only without TLS, so TLS may not be set up there.
  return kind && { kind, plain: (plain || type === "amt") && "tls" in drivers[kind].keys };
}

/** What Nightwatch's other keys mean for Lightsout. */
const meanings: Readonly<Record<string, string>> = {
  elastic_eligible: "idle machines sleep if their pool has scale:, unless they are pets (docs/how-to/scaling.md#scale-on-demand)",
  wake_policy: "set scale: in the pool, so that its machines sleep and wake (docs/how-to/scaling.md#scale-on-demand)",
  labels: "Nightwatch uses them only as a description; set the Node's labels in talos.labels",
  iscsi_initiator_addr: "set it in storage.addresses, and the TrueNAS login in storage.truenas",
  ceph_client_addr: "Lightsout does not ask Ceph for watchers of RBD images; it waits until volume attachments are gone",
};

const usable = /^[a-z0-9]([a-z0-9.-]{0,61}[a-z0-9])?$/;

/**
 * Converts Nightwatch's nodes into a section of `lightsout.yaml`. Credentials become references to the environment variables that
 * Nightwatch reads: the node's own variable if it is set in `env`, else the one for all nodes.
 */
export function nightwatchSection(
  nodes: readonly ImportedNode[],
  from: { file: string; env: Readonly<Record<string, string | undefined>> },
): { section: Section; notes: readonly string[] } {
  const machines = nodes.map((node) => ({ ...node, as: nameOf(node, from.file), own: loginOf(node, from.env) }));
  for (const [index, { as, line }] of machines.entries()) {
    const first = machines.findIndex((other) => other.as === as);
    if (first !== index)
      throw new Failure("failed", `${from.file}:${line}: this would be named ${as}, like the one in line ${machines[first]?.line}`, {
        hint: "Rename one",
      });
  }
  const driven = machines.filter(({ bmc }) => drivenAs(bmc));
  const shared = {
    ...(driven.some(({ own }) => own.user === all.user) && { user: all.user }),
    ...(driven.some(({ own }) => own.password === all.password) && { password: all.password }),
  };
  const logins = [...new Set(driven.flatMap(({ own }) => [own.user, own.password]))];
  const section = {
    ...(Object.keys(shared).length > 0 && { defaults: { bmc: shared } }),
    machines: Object.fromEntries(machines.map((machine) => [machine.as, entryOf(machine, machine.as, machine.own)])),
  };
  return { section, notes: [...machines.flatMap((machine) => notesOf(machine, machine.as)), ...leftOut(machines), ...general(logins)] };
}

const reference = (name: string) => `\${env:${name}}`;
const all: Login = { user: reference("NIGHTWATCH_BMC_USERNAME"), password: reference("NIGHTWATCH_BMC_PASSWORD") };

function loginOf({ name }: ImportedNode, env: Readonly<Record<string, string | undefined>>): Login {
  const prefix = `NIGHTWATCH_BMC_${name.toUpperCase().replace(/[^\p{L}\p{Nd}]/gu, "_")}_`;
  const of = (what: "USERNAME" | "PASSWORD", otherwise: string) => (env[prefix + what] ? reference(prefix + what) : otherwise);
  return { user: of("USERNAME", all.user), password: of("PASSWORD", all.password) };
}

function nameOf({ line, name }: ImportedNode, file: string): string {
  // A name over 253 characters is refused first, because the last `replace` takes quadratic time on a long series of dashes.
  const as = (name.length > 253 ? "" : name.toLowerCase()).replace(/[^a-z0-9.-]/g, "-").replace(/^[^a-z0-9]+|[^a-z0-9]+$/g, "");
  if (usable.test(as)) return as;
  throw new Failure("failed", `${file}:${line}: this cannot be a machine's name`, { hint: "Rename it: up to 63 letters, digits, - and ." });
}

function entryOf({ address, bmc, gpus, node, role }: ImportedNode, as: string, own: Login): object {
  const driven = drivenAs(bmc);
  return {
    ...(role !== undefined && usable.test(role) && { pool: role }),
    ...(node !== as && { node }),
    address,
    ...(gpus > 0 && { gpus }),
    bmc: driven
      ? {
          kind: driven.kind,
          address: bmc.address,
          ...(bmc.port !== undefined && { port: bmc.port }),
          ...(own.user !== all.user && { user: own.user }),
          ...(own.password !== all.password && { password: own.password }),
          ...(driven.plain && { tls: { plain: true } }),
        }
      : { kind: "none" },
  };
}

function notesOf({ bmc, name, role }: ImportedNode, as: string): string[] {
  const driven = drivenAs(bmc);
  return [
    ...(as === name ? [] : [`${name} is renamed to ${as}: names have lower-case letters, digits, - and .`]),
    ...(role === undefined || usable.test(role) ? [] : [`${as}: its role is not a valid pool name; set pool manually`]),
    ...(driven ? [] : [`${as}: Wake-on-LAN needs the MAC address, which Nightwatch does not store: set macs and kind: wol`]),
    ...(driven?.plain ? [`${as}: the connection to its BMC has no TLS, so others on the network can read its password`] : []),
  ];
}

/** A line for each key that is not imported, with the machines that have it. */
function leftOut(machines: readonly (ImportedNode & { readonly as: string })[]): string[] {
  const keys = [...new Set(machines.flatMap(({ other }) => other))];
  return keys.map((key) => {
    const having = machines.filter(({ other }) => other.includes(key)).map(({ as }) => as);
    return `${key} of ${having.join(", ")} is left out: ${meanings[key] ?? "Lightsout does not know this key"}`;
  });
}

const general = (logins: readonly string[]): string[] => [
  ...(logins.length > 0
    ? [
        `Set these where you start Lightsout, as for Nightwatch: ${logins.map((login) => login.slice("${env:".length, -1)).join(", ")}`,
        "Nightwatch does not check certificates. Lightsout pins the first certificate that it sees: verify it, or set tls.pin or tls.ca",
      ]
    : []),
  "Nightwatch does not store uuid, serial or macs, which Lightsout uses to verify a machine's identity. Add this section to lightsout.yaml, then run: lightsout init --add",
  "Set cluster.kubeconfig and talos.talosconfig to the files from Nightwatch's command line",
];
