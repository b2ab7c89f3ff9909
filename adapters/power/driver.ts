import type { z } from "zod";
import type { Clock } from "#events";
import { duration, host, secret, user, whole } from "../values.ts";
import type { Capability, Power, Surveyed } from "./port.ts";
import type { Pins, ShownCertificate } from "./tls.ts";

/**
 * One protocol for power control: everything that Lightsout needs to know about it, from the keys in `lightsout.yaml` to the checks of
 * `lightsout doctor`. `drivers.ts` lists all of them.
 */
export interface PowerDriver<Keys extends BmcKeys = BmcKeys> {
  /** The protocol's name in messages. */
  readonly name: string;
  /** What BMCs call it where it is turned on. Default: `name`. */
  readonly service?: string;
  /** Products that speak it. People who write such a name as `bmc.kind` are told the right one. */
  readonly products?: readonly string[];
  readonly port: number;
  /** The port without TLS, if that is another one. */
  readonly plainPort?: number;
  /**
   * The keys of `bmc` in `lightsout.yaml`, except `kind`. A key that is neither optional nor has a default must be given for the machine,
   * its pool or in `defaults`. Drivers that have the same key share its reader, because a pool may hold it for machines of several kinds.
   */
  readonly keys: Keys;
  /** Finds values that are valid by themselves, but not for this protocol. */
  misfits?(bmc: Bmc<Keys>): readonly Misfit[];
  /** What machines can do and prove at most. `Power.capabilities` reads what one of them can. */
  readonly can: readonly Capability[];
  /** Finds out whether a device speaks the protocol. Logs in nowhere and changes nothing. If it does not, returns `undefined` or rejects. */
  probe(at: ProbeTarget): Promise<Recognised | undefined>;
  /** Prepares power control for all machines of this kind. Sends nothing. */
  open(options: { readonly clock: Clock; readonly pins: Pins }): OpenDriver<Bmc<Keys>>;
}

export interface OpenDriver<Settings> {
  /**
   * Sends nothing before the first call to the returned `Power`. Wrap it in `limitReads` or `basicPower`, or its reads may never end. Its
   * `about` returns what `lightsout doctor` checks for this protocol alone. `port` is the usual one if none is configured.
   */
  create(machine: DrivenMachine, bmc: Settings & { readonly port: number }): Power & Surveyed;
  /** Closes what the machines share, such as a socket, after the machines themselves are closed. */
  close?(): Promise<void>;
}

type BmcKeys = Readonly<Record<string, z.ZodType>> & Pick<typeof network, "address" | "port">;

/** The `bmc` of one machine, with the values of its pool and `defaults`. */
export type Bmc<Keys extends BmcKeys> = Readonly<z.output<z.ZodObject<Keys>>>;

/** A value that a protocol does not allow. */
export interface Misfit {
  readonly key: string;
  readonly message: string;
  readonly fix: string;
}

/** The machine as the inventory knows it. */
export interface DrivenMachine {
  readonly name: string;
  readonly uuid?: string;
  readonly serial?: string;
}

export interface ProbeTarget {
  readonly host: string;
  readonly port: number;
  /** Accept TLS 1.0 and old renegotiation, as old BMCs need. */
  readonly legacy: boolean;
  readonly signal: AbortSignal;
}

/** What a device reports without a login. */
export interface Recognised {
  /** The version of the protocol, and what else follows its name: `2.0, cipher suites 3, 17`. */
  readonly version: string;
  /** For example `Dell Integrated Dell Remote Access Controller`. */
  readonly maker?: string;
  /** The certificate that it shows. `lightsout init` asks a person to trust it, and pins it. */
  readonly certificate?: ShownCertificate;
}

/** Describes a driver. The types of its functions follow from its keys. */
export const powerDriver = <Keys extends BmcKeys>(driver: PowerDriver<Keys>) => driver;

/** Keys of every BMC that is reached over the network. */
export const network = {
  address: host.describe("Host name or IP address of the BMC, without scheme and port."),
  port: whole(1, 65_535).optional().describe("Its port; default the usual one."),
  spacing: duration("1m").optional().describe("Least time between two requests; default none."),
};

/** Keys of every BMC that knows its users by name and password. */
export const login = {
  user: user.describe("The user's name, itself or a reference; the operator role is enough for power."),
  password: secret.describe("Reference to the user's password."),
};
