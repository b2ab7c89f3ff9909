import { wayText } from "#adapters/operator/machines.ts";
import { type AnyBmc, drivers } from "#adapters/power/drivers.ts";
import type { BmcAbout, BmcIdentity, Capability } from "#adapters/power/port.ts";
import { isPlaceholderSerial, isPlaceholderUuid } from "#events";
import { judgeIdentity, vouchedSerials } from "#functions/shared/rules/identity.ts";
import { waysOf } from "#functions/shared/rules/ways.ts";
import type { MachineConfig } from "../../schema/schema.ts";
import type { SubscriptionCheck } from "./bmc-events.ts";
import { type BmcContext, checkCertificate, unanswered } from "./certificate.ts";
import { broken, type DoctorFinding, failure, findings, judgeClock, ok, tryWithin, warning } from "./check.ts";

/** The result if there is no certificate to check. */
const noCertificate = { findings: [], trusted: true };

/** Checks a machine's BMC: certificate, login, power, identity, abilities, account and events. Only reads. */
export async function checkBmc(
  machine: MachineConfig,
  context: BmcContext,
  checkEvents: SubscriptionCheck,
): Promise<readonly DoctorFinding[]> {
  const { bmc, name } = machine;
  if (!bmc && machine.mains) return [ok("BMC", "none: power is controlled through its outlets")];
  if (!bmc) return [ok("BMC", "none: Lightsout monitors, cordons and drains this machine, but asks you to power it on or off")];
  const { powers, withinMs } = context;
  const plain = "tls" in bmc && bmc.tls.verify === "plain";
  const certificate = "tls" in bmc && !plain ? await checkCertificate(name, bmc, context) : noCertificate;
  if (!certificate.trusted) return certificate.findings;

  const state = await tryWithin(withinMs, (signal) => powers.of(name).state(signal));
  if ("error" in state) return [...certificate.findings, await unanswered(bmc, state.error, withinMs)];
  const { raw, state: proven, seems: power = proven, todo } = state.found;
  context.states.set(name, proven);
  if (state.found.host) context.hosts.set(name, state.found.host);
  const reaction = "user" in bmc ? `accepts the login of ${bmc.user}` : "cannot be queried";
  const description = `${drivers[bmc.kind].name} at ${bmc.address} ${reaction}; power ${raw}`;
  const found = [
    todo !== undefined || power === "unknown"
      ? warning("BMC", description, todo ?? "The power state is unknown. Run doctor again, or check the machine")
      : ok("BMC", description),
  ];
  if (plain)
    found.push(
      warning("encryption", "plain HTTP: others on the network can read the password", "Enable HTTPS on the BMC, and remove tls.plain"),
    );

  const read = async <T>(what: string, work: (signal: AbortSignal) => Promise<T>, judge: (value: T) => readonly DoctorFinding[]) => {
    const done = await tryWithin(withinMs, work);
    found.push(...("found" in done ? judge(done.found) : [broken(what, done.error)]));
  };
  await read(
    "identity",
    (signal) => powers.of(name).identity(signal),
    (identity) => {
      context.serials.set(name, vouchedSerials(machine, identity));
      return [checkIdentity(machine, identity)];
    },
  );
  await read(
    "abilities",
    (signal) => powers.of(name).capabilities(signal),
    (has) => [checkAbilities(bmc, has)],
  );
  await read(
    "account",
    (signal) => powers.about(name, signal),
    (about) => [...checkAbout("user" in bmc ? bmc.user : undefined, about, context.now()), ...checkMacs(machine, about)],
  );
  return [...certificate.findings, ...found, ...(await findings("events", withinMs, (signal) => checkEvents(powers.of(name), signal)))];
}

function checkIdentity(machine: MachineConfig, identity: BmcIdentity): DoctorFinding {
  const { configured, firmware, manufacturer, model, serial, uuids } = identity;
  if (configured !== undefined) {
    const seen = `the device does not report the identity of ${configured}: run a drill to verify that it is ${machine.name}`;
    if (machine.uuid !== undefined) return ok("identity", seen);
    return warning(
      "identity",
      `${seen}. Without a uuid its Node cannot be matched, so actions on it need approval`,
      "Set the machine's uuid",
    );
  }
  const uuid = uuids.find((one) => !isPlaceholderUuid(one));
  const usable = serial !== undefined && !isPlaceholderSerial(serial) ? serial : undefined;
  const box = `${[manufacturer, model].filter(Boolean).join(" ") || "a machine"}${firmware === undefined ? "" : `, firmware ${firmware}`}`;
  const reported = `uuid ${uuid ?? "(none usable)"}, serial ${usable ?? "(none usable)"}`;
  const { reason, says } = judgeIdentity(machine, identity, undefined);
  if (says === "allow") return ok("identity", `${box}: ${reported}; BMC and inventory agree`);
  if (machine.uuid === undefined && machine.serial === undefined) {
    const todo =
      uuid === undefined && usable === undefined
        ? "Set a uuid or a serial on the BMC. Until then, actions on this machine are refused"
        : `Set ${uuid === undefined ? `serial: ${usable}` : `uuid: ${uuid}`} for ${machine.name}`;
    return warning("identity", `${box}: ${reported}; lightsout.yaml has neither, so actions on this machine are refused`, todo);
  }
  const cannotTell = (machine.uuid === undefined || uuid === undefined) && (machine.serial === undefined || usable === undefined);
  const seen = `${box}: ${reason}`;
  return cannotTell
    ? warning("identity", `${seen} (${reported})`, "Use the value that the BMC reports, or correct it on the BMC")
    : failure("identity", seen, "Correct the BMC's address, or uuid and serial of this machine");
}

function checkAbilities({ address, kind }: AnyBmc, has: ReadonlySet<Capability>): DoctorFinding {
  const seen = waysOf({ bmc: { kind, address } }, { can: has }).map(wayText).join();
  // A capability that no device of this kind has is not a fault.
  const lacks = (["on", "off"] as const).filter((one) => !has.has(one) && drivers[kind].can.includes(one));
  if (lacks.length === 0) return ok("abilities", seen);
  return warning(
    "abilities",
    `missing: ${lacks.join(", ")}; ${seen}`,
    "Update the BMC's firmware. Until then, these operations need an operator",
  );
}

function checkAbout(user: string | undefined, { account, checks = [], clock }: BmcAbout, now: number): readonly DoctorFinding[] {
  return [
    ...(user === undefined ? [] : [checkAccount(user, account)]),
    ...checks,
    ...(clock === undefined ? [] : [judgeClock("the BMC", clock, now)]),
  ];
}

/** The boot server refuses a machine that boots from a card that `macs` lacks. */
function checkMacs({ macs, name }: MachineConfig, { linkMacs = [], macs: reported }: BmcAbout): readonly DoctorFinding[] {
  const todo = `Remove it from the macs of ${name}`;
  const links = macs.filter((mac) => linkMacs.includes(mac));
  if (links.length > 0)
    return links.map((mac) => warning("macs", `${mac} is the internal link between the host and its BMC, not a network card`, todo));
  if (macs.length === 0 || reported.length === 0 || macs.some((mac) => reported.includes(mac))) return [];
  const fix = `If its mainboard or network card was replaced, update the macs of ${name} with lightsout replace. Some BMCs do not list add-in cards`;
  return [warning("macs", `the inventory has ${macs.join(", ")}, but the BMC reports ${reported.join(", ")}`, fix)];
}

function checkAccount(user: string, account: BmcAbout["account"]): DoctorFinding {
  if (!account) return ok("account", `the BMC does not let ${user} read its own permissions`);
  const { may, needs, role } = account;
  const is = `${user} is ${role}`;
  if (may === "too-little")
    return failure("account", `${is}, which is not allowed to control power`, `Grant the account ${needs} on the BMC`);
  if (may === "too-much")
    return warning("account", `${is}, which has more permissions than needed`, `Give Lightsout a dedicated account with ${needs}`);
  return ok("account", may === "enough" ? `${is}, which has exactly the required permissions` : is);
}
