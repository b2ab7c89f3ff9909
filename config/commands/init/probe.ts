import type { PowerDriver, Recognised } from "#adapters/power/driver.ts";
import { type BmcKind, bmcKinds, drivers } from "#adapters/power/drivers.ts";
import type { NativeOutletDriver, RecognisedOutlets } from "#adapters/power/mains/driver.ts";
import { type NativeOutletKind, nativeOutletDrivers, nativeOutletKinds } from "#adapters/power/mains/drivers.ts";
import { DeviceError } from "#events";

export type Kind = BmcKind | NativeOutletKind;

/** A protocol that an address answers. */
export interface Answer extends Recognised, Partial<Omit<RecognisedOutlets, keyof Recognised | "port">> {
  readonly kind: Kind;
  readonly address: string;
  readonly port: number;
}

export const isBmcKind = (kind: Kind): kind is BmcKind => kind in drivers;
export const driverOf = (kind: Kind): PowerDriver | NativeOutletDriver => (isBmcKind(kind) ? drivers[kind] : nativeOutletDrivers[kind]);
export const allKinds: readonly Kind[] = [...bmcKinds, ...nativeOutletKinds];

/** Whether it answers without TLS, although TLS is the default of its kind. */
export const isPlain = ({ certificate, kind }: Answer): boolean =>
  !certificate && "tls" in driverOf(kind).keys && !("tlsPort" in driverOf(kind));

type Ports = Pick<PowerDriver, "plainPort"> & Pick<NativeOutletDriver, "port" | "tlsPort" | "otherPort">;

/** The ports at which a kind is looked for, the best first. */
export function usualPorts(kind: Kind): readonly number[] {
  const { otherPort, plainPort, port, tlsPort }: Ports = driverOf(kind);
  return [tlsPort, port, plainPort, otherPort].filter((one) => one !== undefined);
}

/** The port that the file means for this device if it names none. */
export function defaultPort(device: Answer): number {
  const { port, plainPort = port, tlsPort = port }: Ports = driverOf(device.kind);
  return device.certificate ? tlsPort : plainPort;
}

/** For example `Redfish 1.17.0 (Dell Integrated Dell Remote Access Controller)`. */
export const speaks = ({ kind, maker, version }: Answer): string =>
  [driverOf(kind).name, version, maker === undefined ? "" : `(${maker})`].filter((part) => part !== "").join(" ");

/** Finds out which of these protocols an address speaks, in their order. Tries all at the same time, without a login. Never rejects. */
export async function probe(
  address: string,
  options: {
    kinds: readonly Kind[];
    port?: number | undefined;
    legacy?: boolean;
    signal: AbortSignal;
    onRefusal?: (error: DeviceError) => void;
  },
): Promise<readonly Answer[]> {
  const { kinds, legacy = false, signal } = options;
  const ask = async (kind: Kind, port: number): Promise<Answer | undefined> => {
    // No response and another protocol mean the same here.
    const found = await driverOf(kind)
      .probe({ host: address, port, legacy, signal })
      .catch((error: unknown): undefined => {
        if (error instanceof DeviceError && error.code === "LO_BMC_REFUSED") options.onRefusal?.(error);
      });
    return found && { port, ...found, kind, address };
  };
  const answers = kinds.map(async (kind) => {
    const ports = options.port === undefined ? usualPorts(kind) : [options.port];
    return (await Promise.all(ports.map((one) => ask(kind, one)))).find((answer) => answer !== undefined) ?? [];
  });
  return (await Promise.all(answers)).flat();
}
