import type { PowerDriver, Recognised } from "#adapters/power/driver.ts";
import { type BmcKind, bmcKinds, drivers } from "#adapters/power/drivers.ts";
import type { OutletDriver, RecognisedOutlets } from "#adapters/power/mains/driver.ts";
import { type OutletKind, outletDrivers, outletKinds } from "#adapters/power/mains/drivers.ts";

export type Kind = BmcKind | OutletKind;

/** A protocol that an address answers. */
export interface Answer extends Recognised, Partial<Omit<RecognisedOutlets, keyof Recognised>> {
  readonly kind: Kind;
  readonly address: string;
  readonly port: number;
}

export const isBmcKind = (kind: Kind): kind is BmcKind => kind in drivers;
export const driverOf = (kind: Kind): PowerDriver | OutletDriver => (isBmcKind(kind) ? drivers[kind] : outletDrivers[kind]);
export const allKinds: readonly Kind[] = [...bmcKinds, ...outletKinds];

/** Whether it answers without TLS, although its protocol has TLS. */
export const isPlain = ({ certificate, kind }: Answer): boolean => !certificate && "tls" in driverOf(kind).keys;

/** For example `Redfish 1.17.0 (Dell Integrated Dell Remote Access Controller)`. */
export const speaks = ({ kind, maker, version }: Answer): string =>
  [driverOf(kind).name, version, maker === undefined ? "" : `(${maker})`].filter((part) => part !== "").join(" ");

/** Finds out which of these protocols an address speaks, in their order. Tries all at the same time, without a login. Never rejects. */
export async function probe(
  address: string,
  options: { kinds: readonly Kind[]; port?: number | undefined; legacy?: boolean; signal: AbortSignal },
): Promise<readonly Answer[]> {
  const { kinds, legacy = false, signal } = options;
  const ask = async (kind: Kind, port: number): Promise<Answer | undefined> => {
    // No response and another protocol mean the same here.
    const found = await driverOf(kind)
      .probe({ host: address, port, legacy, signal })
      .catch(() => undefined);
    return found && { ...found, kind, address, port };
  };
  const answers = kinds.map(async (kind) => {
    const { plainPort, port }: Pick<PowerDriver, "plainPort" | "port"> = driverOf(kind);
    const ports = options.port === undefined ? [port, plainPort ?? []].flat() : [options.port];
    return (await Promise.all(ports.map((one) => ask(kind, one)))).find((answer) => answer !== undefined) ?? [];
  });
  return (await Promise.all(answers)).flat();
}
