import { z } from "zod";
import { type DrivenMachine, network, type PowerDriver } from "#adapters/power/driver.ts";
import { type AnyBmc, type BmcKind, bmcKinds, drivers } from "#adapters/power/drivers.ts";
import { choice, section } from "#adapters/values.ts";
import { present } from "#events";

/** Every kind of BMC, with the keys that it requires and the values of the others where they are left out. */
const kinds = Object.entries<PowerDriver>(drivers).map(([kind, driver]) => {
  const leftOut = Object.entries(driver.keys).map(([key, reader]) => [key, reader.safeParse(undefined)] as const);
  return {
    kind,
    driver,
    required: leftOut.filter(([, read]) => !read.success).map(([key]) => key),
    defaults: Object.fromEntries(leftOut.map(([key, { data }]) => [key, data])),
  };
});

const kind = choice(
  [...bmcKinds, "none"],
  Object.fromEntries(kinds.flatMap(({ driver: { products = [] }, kind }) => products.map((product) => [product, `Write ${kind}`]))),
)
  .optional()
  .describe("The BMC's protocol; none for a machine without out-of-band control.");

const usualPorts = kinds.map(
  ({ driver: { plainPort, port }, kind }) => `${port} for ${kind}${plainPort === undefined ? "" : ` (${plainPort} without TLS)`}`,
);

/** A key as it is written at one level. It is optional and has no default, because another level may hold its value. */
export function atOneLevel([key, reader]: readonly [string, z.ZodType]): [string, z.ZodType] {
  const given = (reader instanceof z.ZodDefault || reader instanceof z.ZodPrefault ? reader.unwrap() : reader) as z.ZodType;
  const { description } = reader;
  return [key, description === undefined ? given.optional() : given.optional().describe(description)];
}

const keys: Readonly<Record<string, z.ZodType>> = Object.fromEntries(
  kinds.flatMap(({ driver }) => Object.entries(driver.keys).map(atOneLevel)),
);

/** `bmc` as written, of a machine, of a pool and in `defaults`. What is missing at one level may be given at another. */
export const writtenBmc = section({ kind, ...keys, port: network.port.describe(`The BMC's port; default ${usualPorts.join(", ")}.`) });

/** Whether this kind has a default for its address, so that a pool can give it to its machines by the kind alone. */
export const needsNoAddress = (kind: unknown): boolean => kinds.some((one) => one.kind === kind && !one.required.includes("address"));

/** The driver of this kind, if its devices share the network card of their machine. */
export const driverAtMachine = (kind: unknown): PowerDriver | undefined =>
  kinds.find((one) => one.kind === kind && one.driver.atMachine)?.driver;

/**
 * Completes the `bmc` of one machine, into which its pool and `defaults` are merged. Returns `undefined` if the machine has no BMC, or if
 * something is missing, which is reported. Keys of other kinds are left out.
 */
export function completeBmc(
  bmc: Readonly<Record<string, unknown>> & { readonly kind?: BmcKind | "none" | undefined },
  machine: Pick<DrivenMachine, "macs">,
  report: (finding: { path: string[]; message: string; fix: string }) => void,
): AnyBmc | undefined {
  if (bmc.kind === "none") return undefined;
  const possible = kinds.filter(({ kind }) => bmc.kind === undefined || kind === bmc.kind);
  // As long as the kind is missing too, only what every kind with a login requires is reported.
  const likely = possible.length > 1 ? possible.filter((one) => one.required.includes("password")) : possible;
  const required = Object.keys(keys).filter((key) => likely.every((one) => one.required.includes(key)));
  const missing = ["kind", ...required].filter((key) => bmc[key] === undefined);
  for (const key of missing) {
    report({
      path: ["bmc"],
      message: `The ${key} of the BMC is missing`,
      fix: `Set bmc.${key}${key === "address" ? (driverAtMachine(bmc.kind) ? ", or the machine's address" : "") : " here, in the pool or in defaults"}`,
    });
  }
  const [found] = possible;
  if (!found || missing.length > 0) return undefined;
  const { defaults, driver } = found;
  const values = Object.entries(defaults).map(([key, usual]) => [key, bmc[key] ?? usual]);
  const complete = present({ kind: bmc.kind, ...Object.fromEntries(values) }) as AnyBmc;
  for (const { key, ...misfit } of driver.misfits?.(complete, machine) ?? []) report({ path: ["bmc", ...key.split(".")], ...misfit });
  return complete;
}
