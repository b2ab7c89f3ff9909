import type { PowerDriver } from "#adapters/power/driver.ts";
import { type AnyBmc, bmcKinds, drivers, portOf, renewalOf } from "#adapters/power/drivers.ts";
import type { PowerStatus } from "#adapters/power/port.ts";
import { fetchBmcCertificate } from "#adapters/power/tls.ts";
import { DeviceError } from "#events";
import type { OpenPowers } from "../../wire/powers.ts";
import { driverOf, probe } from "../init/probe.ts";
import { broken, type DoctorFinding, failure, judgeExpiry, ok, tryWithin, warning } from "./check.ts";

type WithTls = Extract<AnyBmc, { readonly tls: unknown }>;

/** What all checks of BMCs need. */
export interface BmcContext {
  readonly powers: OpenPowers;
  /** The fingerprints that were pinned on first use, by machine. `undefined` if they cannot be read now. */
  readonly pinned: ReadonlyMap<string, string> | undefined;
  /** Records the certificate that a machine's BMC has shown. The login then accepts only this one. */
  readonly saw: (machine: string, fingerprint: string) => void;
  /** Gets the power state that each BMC has reported, by machine. */
  readonly states: Map<string, PowerStatus["state"]>;
  /** The host of each VM. */
  readonly hosts: Map<string, NonNullable<PowerStatus["host"]>>;
  /** Gets every serial that each BMC has reported of its machine. */
  readonly serials: Map<string, readonly string[]>;
  readonly now: () => number;
  readonly withinMs: number;
}

/** Compares the certificate that a BMC shows with the configured or pinned one. `trusted` means that the password may be sent. */
export async function checkCertificate(
  name: string,
  bmc: WithTls,
  context: Pick<BmcContext, "now" | "pinned" | "saw" | "withinMs">,
): Promise<{ readonly findings: readonly DoctorFinding[]; readonly trusted: boolean }> {
  const { address: host, tls } = bmc;
  const { legacy } = tls;
  const fetched = await tryWithin(context.withinMs, (signal) =>
    fetchBmcCertificate({ target: name, host, port: portOf(bmc), legacy, signal }),
  );
  if ("error" in fetched) return { findings: [await unanswered(bmc, fetched.error, context.withinMs)], trusted: false };
  const { fingerprint, issuer, validTo } = fetched.found;
  const renewal = tls.verify === "ca" ? undefined : renewalOf(bmc.kind, fetched.found);
  context.saw(name, fingerprint);
  const shown = `its fingerprint is sha256 ${fingerprint}`;
  if (tls.verify === "first-use" && !context.pinned) {
    const seen = `${shown}; the pinned fingerprint cannot be read, so no password was sent`;
    return { findings: [warning("certificate", seen, unread)], trusted: false };
  }
  const pin = tls.verify === "pin" ? tls.pin : tls.verify === "first-use" ? context.pinned?.get(name) : undefined;
  if (pin !== undefined && pin !== fingerprint) {
    const ifNew = renewal
      ? `It may have renewed its certificate. ${renewal.todo}`
      : "If this BMC got a new certificate, pin the new fingerprint";
    const todo = `${ifNew}; if ${renewal ? "that fails too" : "not"}, someone is intercepting the connection`;
    return { findings: [failure("certificate", `${shown}, but ${pin} is pinned`, todo)], trusted: false };
  }
  const trust =
    tls.verify === "ca"
      ? `every connection verifies it with ${tls.ca ?? "the CAs that Node.js knows"}`
      : pin === undefined
        ? "nothing is pinned yet: `lightsout serve` pins the first certificate that it sees"
        : "it matches the pinned fingerprint";
  const findings = [
    ok("certificate", `${shown}; ${trust}${issuer === undefined ? "" : `; issued by ${issuer}`}`),
    ...(renewal ? [warning("certificate renewal", renewal.seen, renewal.todo)] : []),
    ...expiryFindings(tls, validTo, context.now()),
  ];
  return { findings, trusted: true };
}

const unread = "Set LIGHTSOUT_TOKEN so that doctor can query the running Lightsout, retry when the store is available, or set bmc.tls.pin";

/** A pinned certificate is accepted after its expiry date too, so an expired one is only a warning. */
function expiryFindings(tls: WithTls["tls"], validTo: number, now: number): readonly DoctorFinding[] {
  const expiry = judgeExpiry(
    "certificate",
    "it",
    validTo,
    now,
    `Renew it at the BMC${tls.verify === "ca" ? "" : ", and pin the new fingerprint"}`,
  );
  if (expiry.result === "ok") return [];
  return [tls.verify === "ca" ? expiry : { ...expiry, result: "warning" }];
}

/** Reports why a BMC did not answer as configured. If it speaks another protocol, says which one. */
export async function unanswered({ address, kind, port }: AnyBmc, error: unknown, withinMs: number): Promise<DoctorFinding> {
  const finding = broken("BMC", error);
  const answered = error instanceof DeviceError && !["LO_BMC_UNREACHABLE", "LO_BMC_PROTOCOL", "LO_BMC_TIMEOUT"].includes(error.code);
  if (answered) return finding;
  const answering = await tryWithin(withinMs, (signal) => probe(address, { kinds: bmcKinds, port, signal }));
  if ("error" in answering) return finding;
  const other = answering.found.find((answer) => answer.kind !== kind);
  if (other) {
    const { name, service = name }: PowerDriver = drivers[kind];
    const speaks = `${driverOf(other.kind).name}${other.maker === undefined ? "" : ` (${other.maker})`}`;
    return { ...finding, todo: `The device supports ${speaks}: set kind: ${other.kind}, or enable ${service} on the BMC` };
  }
  return finding;
}
