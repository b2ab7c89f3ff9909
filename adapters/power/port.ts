import type { BmcIdentity, Hardware, Permit, VmHost } from "#events";
import type { Firmware } from "./firmware/port.ts";

export type { BmcIdentity } from "#events";

/**
 * Out-of-band power control of one machine. Reads need no permit; calls that change the machine do.
 *
 * Every failure is a `DeviceError` whose `effect` says whether the request can have reached the device, or an `UnsupportedError` for a
 * missing capability. Idempotent verbs read the state first: `off` on a machine that is off sends nothing and returns `already`. An act
 * checks the identity in the same session as its write: a BMC that reports another machine's uuid or serial is refused (`LO_BMC_IDENTITY`,
 * effect none).
 */
export interface Power {
  readonly machine: string;
  /** What this machine's BMC can do, as declared by the protocol and found by discovery. */
  capabilities(signal?: AbortSignal): Promise<ReadonlySet<Capability>>;
  state(signal?: AbortSignal): Promise<PowerStatus>;
  on(permit: Permit): Promise<Receipt>;
  /** `graceful` asks the operating system (verb `power-off`), `hard` cuts the power (verb `force-off`). */
  off(permit: Permit, how: "graceful" | "hard"): Promise<Receipt>;
  /** Sends one reset. Use it only where `lastReset` or the boot id can prove that the reset happened. */
  reset(permit: Permit): Promise<Receipt>;
  /**
   * Makes the machine boot from `target` at the next start only, and reads the setting back before it returns. `uri` is the boot address
   * for `http`, or the image that `cd` inserts into the virtual drive and `none` ejects.
   */
  bootOnce(permit: Permit, target: BootTarget, uri?: string): Promise<Receipt>;
  /** Only reads. Throws if `bootOnce` would refuse this target and address now. */
  checkBoot?(target: BootTarget, uri: string, signal?: AbortSignal): Promise<BootCheck>;
  /** The boot override that the BMC reports now. */
  bootOverride(signal?: AbortSignal): Promise<BootOverride>;
  /**
   * A device that knows nothing about its machine returns `{ uuids: [] }`. Guards then refuse every act that uses it, unless `configured`
   * names what it switches.
   */
  identity(signal?: AbortSignal): Promise<BmcIdentity>;
  /** A fingerprint that changes when the host was reset or power-cycled, or `undefined` where the BMC has none. */
  lastReset(signal?: AbortSignal): Promise<string | undefined>;
  /** Reads the values that may change when the host restarts. The log is slow, so it is read only `withLog`. */
  bootSignals?(options: { readonly withLog: boolean }, signal?: AbortSignal): Promise<BootSignals>;
  /** The newest entries of the system event log, newest last. Default limit 32. */
  eventLog(options?: { limit?: number }, signal?: AbortSignal): Promise<LogEntry[]>;
  /** Current power draw in watts. */
  powerReading(signal?: AbortSignal): Promise<number>;
  /** Blinks the locator light for `seconds` (0 stops it). Harmless: needs no permit. */
  identify(seconds: number, signal?: AbortSignal): Promise<void>;
  /** Restarts the BMC itself, not the host. */
  resetController(permit: Permit): Promise<Receipt>;
  /** How `resetController` would reach the BMC now, also one that is partly hung. Rejects if nothing answers. Absent without that verb. */
  restartRoute?(signal: AbortSignal): Promise<RestartRoute>;
  /** Whether a firmware update or a boot is running. A machine is not recovered while this fails, so every driver must answer it. */
  activity(signal?: AbortSignal): Promise<Activity>;
  /**
   * Opens the serial console, after it has checked the identity. Absent if the protocol has none. Typing passes no guard, so
   * `Powers` does not hand it to functions. `signal` ends only the opening; `takeOver` disconnects whoever has the console.
   */
  openConsole?(listener: ConsoleListener, how: { readonly takeOver: boolean; readonly signal: AbortSignal }): Promise<SerialConsole>;
  /** The GPUs that the BMC knows both the uuid and the serial of. Many list none. Absent if the protocol cannot tell. */
  gpus?(signal?: AbortSignal): Promise<readonly { readonly uuid: string; readonly serial: string }[]>;
  /** The drives that have a serial and are in no RAID volume. Many BMCs list none while the machine is off. */
  drives?(signal?: AbortSignal): Promise<readonly Drive[]>;
  /**
   * The health of supplies, fans, memory and drives, and the versions of the firmware. Absent if the protocol cannot tell. With `last`, a
   * recent reading, a healthy roll-up may stand for the parts that were healthy then. Without it every part is read, which can take minutes.
   */
  hardware?(last?: Hardware, signal?: AbortSignal): Promise<Hardware>;
  /**
   * Where a VM is now. Every request is sent after this call, to another host of the cluster if the VM's own address is dead. Absent if the
   * machine is no VM.
   */
  placement?(signal?: AbortSignal): Promise<VmPlacement>;
  /** All hosts of a VM's cluster with their guests, read in the same way as `placement`. */
  hosts?(signal?: AbortSignal): Promise<HostList>;
  /** Absent if the protocol cannot send events. */
  readonly events?: BmcEvents;
  /** Absent if the protocol can neither update firmware nor change BIOS settings. */
  readonly firmware?: Firmware;
  /** Closes sessions and sockets. */
  close(): Promise<void>;
}

export interface ListedHost {
  readonly host: VmHost;
  /** `offline` only means that the host that answered has lost contact with this host. It never proves Off. */
  readonly hostState: "online" | "offline" | "unknown";
}

export interface VmPlacement extends ListedHost {
  /** Whether the host that answered had quorum. Without it, the list may be outdated. Absent if the account may not read that. */
  readonly isQuorate?: boolean;
  /** The task that has locked the VM, such as `migrate` or `backup`. */
  readonly lock?: string;
  /** The VM's state in the cluster's high availability (HA), which may start it on another host. Absent if HA leaves it alone. */
  readonly ha?: string;
}

export interface HostList extends Pick<VmPlacement, "isQuorate"> {
  readonly hosts: readonly (ListedHost & { readonly guests: readonly Guest[] })[];
  /** False if the account may see only some guests, so that a host may carry more than those listed. */
  readonly seesAllGuests: boolean;
}

/** A VM or a container. */
export interface Guest {
  readonly vmid: number;
  readonly name: string;
  /** Up to ten seconds old. A dead host's guests keep their last state for some minutes, and are then `unknown`. */
  readonly state: "running" | "stopped" | "unknown";
  /** Its name in the inventory, if it is declared. */
  readonly machine?: string;
}

export type RestartRoute = {
  readonly protocol: string;
  /** When the BMC last started, in milliseconds on its own clock. */
  readonly startedAt?: number;
  /** This route shows a firmware update that `activity` cannot read. `resetController` refuses. */
  readonly isFlashing?: boolean;
};

export interface ConsoleListener {
  output(bytes: Uint8Array): void;
  /** Called once for a console that was open, no matter who closed it. */
  ended(why: string): void;
}

export interface SerialConsole {
  /** The BMC refuses to cut the power while this console is open. */
  readonly blocksCut?: true;
  /** Resolves when the BMC has accepted the keystrokes. They arrive in order, and never twice. */
  type(keys: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

/**
 * A BMC that posts its events to the URLs that are subscribed. These calls change the BMC but not the machine, so they need no permit. They
 * end only with their signal. Those that write check the machine's identity first.
 */
export interface BmcEvents {
  /** All subscriptions, also those of other programs. If events are turned off at the BMC, `off` says how to turn them on. */
  subscriptions(signal: AbortSignal): Promise<{ readonly subscriptions: readonly Subscription[]; readonly off?: string }>;
  /** With `selfSigned`, asks the BMC not to verify the certificate of the destination. */
  subscribe(destination: string, signal: AbortSignal, receiver?: { readonly selfSigned: boolean }): Promise<void>;
  unsubscribe(id: string, signal: AbortSignal): Promise<void>;
  /** The events in a body that the BMC has posted. Leaves out what it cannot read, and never throws. */
  parse(body: string): readonly BmcEvent[];
}

export interface Subscription {
  readonly id: string;
  /** A URL, which may contain a secret. */
  readonly destination: string;
  /** False if the BMC has stopped sending to it. */
  readonly active: boolean;
  /** The BMC says that it verifies the destination's certificate. */
  readonly verifies: boolean;
}

export interface BmcEvent extends LogEntry {
  /** The vendor's name for this kind of event. */
  readonly code?: string;
}

export type Capability =
  | "on"
  | "off"
  | "graceful-off"
  | "prove-off"
  | "reset"
  | "boot-once"
  | "boot-http"
  | "virtual-media"
  | "identity"
  | "last-reset"
  | "event-log"
  | "power-reading"
  | "identify"
  | "reset-controller"
  | "boot-progress"
  /** The device starts the machine again when its operating system shuts down, unless the device itself was asked for that. */
  | "keeps-on"
  /** The device has `graceful-off` only while the operating system runs its maker's agent. */
  | "needs-agent"
  /** The device reports a machine that is `suspended`, and wakes it. */
  | "resume";

/** `unknown` covers transitional states (PoweringOff), `null`, `Reset` and every unfamiliar value. None of these counts as off. */
export interface PowerStatus {
  readonly state: "on" | "off" | "unknown";
  /**
   * With `unknown`: the machine seems to be off, but the only evidence is silence, a dark LED or an old report. That is
   * enough to switch it on, and to end a shutdown. It is never enough to take its storage or its etcd member.
   */
  readonly seems?: "off";
  /** With `unknown` or `on`: the BMC reports Off in one place, but not in another that must follow. */
  readonly contradicted?: true;
  /** With `off`: a person says so, and the device cannot tell. */
  readonly attested?: true;
  /** With `off`: the VM cannot be read, and this machine, its host, is proven off. */
  readonly inheritedFrom?: string;
  /** The host that has answered for a VM. */
  readonly host?: VmHost;
  /** With `on`: the operating system is suspended. The machine would resume where it stopped, so it is not off. `on` wakes it. */
  readonly suspended?: true;
  /** What a person should check, if the reading is doubtful. */
  readonly todo?: string;
  /** The value as the BMC gave it, for evidence. */
  readonly raw: string;
}

/**
 * Result of an act. `sent`: the BMC accepted the request, which does not prove that it was carried out. `already`: the machine was already
 * in the requested state.
 */
export interface Receipt {
  readonly did: "sent" | "already";
  /** What the BMC answered, for evidence: a status code, a completion code, a task. */
  readonly answer: string;
}

export type BootTarget = "pxe" | "http" | "disk" | "cd" | "bios" | "none";

export interface BootOverride {
  readonly target: BootTarget | "other";
  readonly once: boolean;
  /** The boot address for `http`. */
  readonly uri?: string;
  readonly raw: string;
}

export interface BootCheck {
  /** The BMC cannot be given the URL of an HTTP boot, so the firmware asks DHCP for it. */
  readonly needsDhcp: boolean;
}

export interface LogEntry {
  /** ISO 8601, or `undefined` where the BMC's clock was not set. */
  readonly at?: string;
  readonly severity: "ok" | "warning" | "critical" | "unknown";
  readonly message: string;
  /** What the entry says about power, if known. This is the evidence for why a machine was found off. */
  readonly power?: "ac-lost" | "ac-restored" | "turned-off" | "turned-on" | "button";
  /** The entry says that somebody has opened the chassis. */
  readonly opened?: true;
  /** The entry is the text of a kernel panic. The value tells it from other panics in this log. */
  readonly panicId?: string;
}

/** The kinds of boot signals, the cheapest and most reliable first. */
export const bootSignalKinds = ["counter", "stage", "reset-time", "log"] as const;
export type BootSignalKind = (typeof bootSignalKinds)[number];

/** Only a drill shows which of these values change in a restart. BMC clocks are often wrong, so compare each only with its earlier value. */
export type BootSignals = {
  /** A signal is absent if the BMC does not report it, or cannot be relied on now. */
  readonly values: { readonly [Kind in BootSignalKind]?: string };
  /** The firmware versions that the BMC reports. */
  readonly firmware: string;
  /** When the BMC itself last started, in milliseconds on its own clock. */
  readonly bmcStartedAt?: number;
};

export interface Activity {
  /** Firmware is being flashed now. */
  readonly firmwareUpdate: boolean;
  /** The name of that update, if the BMC gives one. It does not change with the progress. */
  readonly update?: string;
  /** The name of an update that waits for the next boot. It is no sign of life, but that boot will flash. */
  readonly stagedUpdate?: string;
  /** The BMC failed to list its updates, so this reading does not show that one has ended. */
  readonly updatesUnknown?: boolean;
  /** True while the machine is in its firmware, and false if its BMC only rests in such a state; `undefined` if the BMC does not report it. */
  readonly booting?: boolean;
  /** Another reason to leave the machine alone, such as a backup of a VM. */
  readonly busy?: string;
  readonly raw: string;
}

/** Details for setting up or checking a BMC. Values that the BMC does not report are absent. */
export interface BmcAbout {
  /** The logged-in account. `may` compares its privileges with those that power control needs, which `needs` names. */
  readonly account?: { readonly role: string; readonly needs: string; readonly may?: "too-little" | "enough" | "too-much" };
  /** The BMC's own clock, milliseconds since the epoch. */
  readonly clock?: number;
  /** MAC addresses of the machine's network cards, lower case with colons. */
  readonly macs: readonly string[];
  /** Those of the link between the host and its BMC. They identify nothing. */
  readonly linkMacs?: readonly string[];
  /** What `lightsout doctor` reports about this protocol alone. */
  readonly checks?: readonly BmcCheck[];
}

/** One line of `lightsout doctor`. */
export interface BmcCheck {
  readonly name: string;
  readonly result: "ok" | "warning" | "failure";
  readonly seen: string;
  /** The next thing to do. */
  readonly todo?: string;
}

/** A BMC that reports details about itself. */
export interface SelfDescribing {
  /** Sends several requests, all of them reads. */
  about(signal?: AbortSignal): Promise<BmcAbout>;
  /** Reads all that the BMC offers, which takes minutes. Absent if the protocol cannot be replayed. */
  record?(how: RecordingOptions): Promise<Recording>;
  /** For the hardware test: sends a forced power-off although the machine is off, to see the BMC's response. */
  repeatOff?(permit: Permit): Promise<Receipt>;
  /** For the hardware test: sets an override exactly as it was read, also one that `bootOnce` cannot set. */
  restoreOverride?(permit: Permit, override: BootOverride): Promise<Receipt>;
}

export interface RecordingOptions {
  /** What must not appear in the recording, besides what the BMC itself shows to be private. */
  readonly secrets: readonly string[];
  readonly names: readonly string[];
  /** Called before each request. `left` grows while links are found. */
  readonly onProgress: (progress: { readonly read: number; readonly left: number }) => void;
  readonly signal: AbortSignal;
}

/** What a BMC answers to reads, without accounts, addresses, host names and secrets. */
export interface Recording {
  /** The bodies by their path. */
  readonly resources: Readonly<Record<string, unknown>>;
  /** What the BMC links to, but did not hand out. */
  readonly unread: readonly { readonly path: string; readonly why: string }[];
  /** How many links were left when the recording reached its limit. */
  readonly cutOff: number;
}

/** Power control of all machines, by machine name. Throws `LO_UNSUPPORTED` for a machine without a BMC in its configuration. */
export interface Powers {
  /**
   * @param why `to-show`: the result is only displayed. Simultaneous reads of the same value share one response, and all other requests go
   * first. `bmc-only`: neither outlets nor an attestation stand in for a BMC that does not answer.
   */
  of(machine: string, why?: "to-show" | "bmc-only"): Omit<Power, "openConsole">;
}

/** `raw` of a machine whose outlets are all off. Stored readings have it, so it never changes. */
export const noMains = "no mains";

/** A drive as its BMC reports it. */
export interface Drive {
  readonly serial: string;
  readonly model?: string;
  /** Bytes. */
  readonly size?: number;
}

/** The `raw` state of a machine that has only outlets, one of which is on. That does not show that the machine has power. */
export const mainsOn = "mains on";
