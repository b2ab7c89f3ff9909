import { Failure } from "#adapters/cli/mod.ts";
import { outletPort } from "#adapters/power/mains/drivers.ts";
import { fingerprintOf } from "#adapters/power/tls.ts";
import { shellWord } from "#events";
import { isAt, isUnpinned } from "./bmc.ts";
import { machinesAt, type Setup } from "./device.ts";
import type { Found } from "./find.ts";
import { type Answer, isPlain } from "./probe.ts";
import { agrees } from "./questions.ts";

const compare = "Compare the fingerprint with the one on the device's own web page";

/**
 * Throws unless a device may get a password. A certificate is trusted by `--pin`, by an earlier pin, by a person, or else as on every first
 * use. A connection without TLS is trusted by `--plain` or by a person.
 */
export async function requireTrust(setup: Setup, { device, isAccepted, machine }: Found): Promise<void> {
  const { pin, plain, terminal } = setup.asked;
  const { address, certificate } = device;
  // The connection itself checks what the file says.
  if (pin === undefined && machine?.bmc && !isUnpinned(machine.bmc)) return;
  if (!certificate) {
    if (pin !== undefined) throw new Failure("usage", `--pin is for a certificate, and ${address} has none`, { hint: "Omit --pin" });
    if (
      !isPlain(device) ||
      plain ||
      (await agrees(terminal, "  The device has no TLS, so others on the network can take control of it. Continue?"))
    )
      return;
    throw new Failure("failed", `${address} answers only without TLS. No password was sent`, {
      hint: "Enable TLS on the device, or accept the risk with --plain",
    });
  }
  const { fingerprint } = certificate;
  const refuse = (why: string, next = "if they differ, someone is intercepting the connection") =>
    new Failure("failed", `The certificate of ${address} ${why}. No password was sent`, { hint: `${compare}; ${next}` });
  if (pin !== undefined) {
    if (fingerprintOf(pin) === fingerprint) return;
    throw refuse(`has the fingerprint sha256 ${fingerprint}, not the one in --pin`);
  }
  const earlier = await pinsOf(setup, device);
  if (earlier?.includes(fingerprint)) return;
  const ifSame = `if they are the same: lightsout init ${shellWord(address)} --add --pin ${fingerprint}`;
  if (earlier?.length) throw refuse(`is not the one that was pinned before, sha256 ${earlier[0]}`, ifSame);
  if (!earlier && !terminal) throw refuse("may have changed: the store with its earlier fingerprint cannot be read", ifSame);
  // A person who has just accepted the device has seen its certificate.
  if (!isAccepted || !terminal || (await agrees(terminal, "  Is this the device's certificate? If so, it will be pinned."))) return;
  throw refuse("is not trusted");
}

/** The fingerprints that the file and the store have for a device. `undefined` if the store may have one, and cannot be read. */
async function pinsOf({ draft, stored }: Setup, device: Answer): Promise<readonly string[] | undefined> {
  const machines = machinesAt(draft, device.address);
  const own = machines.flatMap(({ bmc, name }) => (bmc && "tls" in bmc && isAt(bmc, device) ? { name, tls: bmc.tls } : []));
  const outlets = machines.flatMap(({ mains = [] }) => mains.filter(({ address }) => address === device.address));
  const ofOutlets = outlets.flatMap((one) => ("tls" in one && one.tls && outletPort(one) === device.port ? { tls: one.tls } : []));
  const written = [...own, ...ofOutlets].flatMap(({ tls }) => (tls.verify === "pin" ? tls.pin : []));
  const unpinned = own.filter(({ tls }) => tls.verify === "first-use");
  if (written.length > 0 || unpinned.length === 0) return written;
  const pins = await stored();
  return pins && unpinned.flatMap(({ name }) => pins.get(name) ?? []);
}
