import type { z } from "zod";
import type { Clock, Duration } from "#events";
import type { Os, Probed } from "../os/port.ts";
import { duration, whole } from "../quantities.ts";
import { host, secret, section, user } from "../values.ts";
import type { Downloads } from "./firmware/downloads.ts";
import type { Transport } from "./http.ts";
import type { Capability, Power, SelfDescribing } from "./port.ts";
import type { Pins, ShownCertificate } from "./tls.ts";
import type { Tap } from "./transcript.ts";

/**
 * One protocol for power control: everything that Lightsout needs to know about it, from the keys in `lightsout.yaml` to the checks of
 * `lightsout doctor`. `drivers.ts` lists all of them.
 */
export interface PowerDriver<Keys extends BmcKeys = BmcKeys> {
  /** The protocol's name in messages. */
  readonly name: string;
  /** The protocol's name in the settings of a BMC. Default: `name`. */
  readonly service?: string;
  /** Products that speak it. People who write such a name as `bmc.kind` are told the right one. */
  readonly products?: readonly string[];
  readonly port: number;
  /** The port without TLS, if it differs. */
  readonly plainPort?: number;
  /**
   * The device shares the network card of its machine, so `bmc.address` defaults to the machine's address. It answers ping and these ports
   * while the machine is off, so they are no signs of life.
   */
  readonly atMachine?: { readonly ports: readonly number[] };
  /**
   * The keys of `bmc` in `lightsout.yaml`, except `kind`. A key that is neither optional nor has a default must be given for the machine,
   * its pool or in `defaults`. Drivers that have the same key share its reader, because a pool may hold it for machines of several kinds.
   */
  readonly keys: Keys;
  /** What `lightsout init` proposes: the account, and the environment variable for its password. Default: lightsout and BMC_PASSWORD. */
  readonly usualLogin?: { readonly user: string; readonly variable: string };
  /** Finds values that are valid by themselves, but not for this protocol. */
  misfits?(bmc: Bmc<Keys>, machine: Pick<DrivenMachine, "macs">): readonly Misfit[];
  /** Which machine is meant, if several share one address: `VM 101`. Two machines must not have the same. */
  unit?(bmc: Bmc<Keys>, machine: Pick<DrivenMachine, "macs">): string | undefined;
  /** What to write in place of a pin, if the device renews this certificate by itself. */
  insteadOfPin?(certificate: ShownCertificate): string | undefined;
  /** The default of a machine's `offFor`, if ten seconds are too short. */
  readonly offFor?: Duration;
  /** All capabilities that the protocol supports. `Power.capabilities` reads those of one machine. */
  readonly can: readonly Capability[];
  /** Finds out whether a device speaks the protocol. Logs in nowhere and changes nothing. If it does not, returns `undefined` or rejects. */
  probe(at: ProbeTarget): Promise<Recognised | undefined>;
  /** Logs in and lists the machines at an address that has several. It ignores the keys that choose one of them. */
  list?(bmc: Bmc<Keys> & { readonly port: number }, options: DriverOptions & { readonly signal: AbortSignal }): Promise<readonly Listed[]>;
  /** Prepares power control for all machines of this kind. Sends nothing. */
  open(options: DriverOptions): OpenDriver<Bmc<Keys>>;
}

export interface DriverOptions {
  readonly clock: Clock;
  /** Measures how long a machine takes. In the lab it runs faster than `clock`, which times the network. Default: `clock`. */
  readonly machineClock?: Clock | undefined;
  readonly pins: Pins;
  /** Signs of life, for devices that cannot read the power themselves. */
  readonly os?: Os;
  /** The server from which BMCs download firmware images, if the site has one. */
  readonly downloads?: (() => Downloads | undefined) | undefined;
  /** Who gets the requests and responses, for a transcript. */
  readonly tap?: Tap | undefined;
  readonly transport?: Transport;
}

/** One of several machines at an address. */
export interface Listed {
  /** The keys of `bmc` that choose it. */
  readonly keys: Readonly<Record<string, string>>;
  readonly name: string;
  readonly state: string;
  /** The address of a VM's own host, if another host has listed the VM. */
  readonly hostAddress?: string | undefined;
}

export interface OpenDriver<Settings> {
  /**
   * Sends nothing before the first call to the returned `Power`. Wrap it in `limitReads` or `basicPower`, or its reads may never end. Its
   * `about` returns what `lightsout doctor` checks for this protocol alone. `port` is the usual one if none is configured.
   */
  create(machine: DrivenMachine, bmc: Settings & { readonly port: number }): Power & SelfDescribing;
  /** Closes what the machines share, such as a socket, after the machines themselves are closed. */
  close?(): Promise<void>;
}

type BmcKeys = Readonly<Record<string, z.ZodType>> & { readonly address: z.ZodType<string>; readonly port: typeof network.port };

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
  readonly macs: readonly string[];
  readonly alive?: string;
  readonly bootTime?: Duration;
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
  /** Replaces the driver's `usualLogin`, so that a PiKVM does not get the password of the servers. */
  readonly usualLogin?: PowerDriver["usualLogin"];
  /** The certificate that it shows. `lightsout init` asks a person to trust it, and pins it. */
  readonly certificate?: ShownCertificate;
}

/** Describes a driver. The types of its functions follow from its keys. */
export const powerDriver = <Keys extends BmcKeys>(driver: PowerDriver<Keys>) => driver;

/** Keys of every BMC that is reached over the network. */
export const network = {
  address: host.describe(
    "Host name or IP address of the BMC, without scheme or port. For wol, a broadcast address. For amt, defaults to the machine's address.",
  ),
  port: whole(1, 65_535).optional().describe("Port of the BMC; defaults to the protocol's standard port."),
  spacing: duration("1m").optional().describe("Minimum time between requests; default none, or 1s for amt."),
};

/** Keys of every BMC that needs a user name and a password. */
export const login = {
  user: user.describe("User name, or a reference to it. The operator role is enough for power control."),
  password: secret.describe("Reference to the user's password."),
};

/** The key of BMCs that can restart themselves, which most allow only to an administrator. */
export const admin = section({
  user: user.describe("Administrator's user name, or a reference to it."),
  password: secret.describe("Reference to the administrator's password."),
})
  .optional()
  .describe("An administrator account for restarting the BMC; default: user and password.");

/** Asks whether anything on one machine answers. `undefined` if there is no address to ask; that does not mean that it is silent. */
export type Life = (signal?: AbortSignal) => Promise<Probed | undefined>;

/** Asks the machine's kubelet, its Talos and its `alive`, for devices that cannot read the power themselves. */
export const lifeOf =
  ({ alive, name }: DrivenMachine, os: Os | undefined): Life =>
  async (signal) => {
    if (!os) return undefined;
    const [services, own] = await Promise.all([os.signsOfLife(name, signal), alive === undefined ? undefined : os.probe(alive, signal)]);
    const signs = [...services, ...(own ? [{ ...own, service: alive }] : [])];
    const answering = signs.find(({ answered }) => answered);
    if (answering) return { answered: true, seen: `${answering.service} answers` };
    return signs.length === 0 ? undefined : { answered: false, seen: "no sign of life" };
  };
