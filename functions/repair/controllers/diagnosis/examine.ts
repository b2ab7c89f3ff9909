import type { NodeView } from "#adapters/cluster/port.ts";
import type { Machine } from "#adapters/inventory/port.ts";
import type { Talos } from "#adapters/os/port.ts";
import type { LogEntry } from "#adapters/power/port.ts";
import { compareIdentity, type Hardware, ifAnswered, messageOf } from "#events";
import type { Ports } from "../../../shared/define/define.ts";
import { readTalosHealth } from "../../../shared/probes/talos-health.ts";
import { otherAddresses } from "../../../shared/rules/addresses.ts";
import type { BmcReading, OsReading } from "../../../shared/rules/diagnosis/facts.ts";
import { isTalosSick, misconfigurationOf } from "../../../shared/rules/talos-health.ts";

// The queries for a machine that is not serving. They never change the machine, and a source that does not respond is left out.

type Asked = Pick<Ports, "cluster" | "configs" | "history" | "os" | "power" | "talos">;

/**
 * Queries Talos and probes the machine's network ports. The returned `bootId` reveals a restart even if the kubelet never comes up to
 * report it.
 *
 * @param known the machine's Node as it was last observed
 */
export async function examineOs(
  machine: Machine,
  ports: Asked,
  now: number,
  signal: AbortSignal | undefined,
  known?: NodeView,
): Promise<{ readonly os: OsReading; readonly bootId: string | undefined }> {
  const { name } = machine;
  const talos = ports.talos.absent ? undefined : await ifAnswered(async () => ports.talos.of(name));
  const [presence, signs] = await Promise.all([
    ifAnswered(() => talos?.presence(signal), signal),
    ifAnswered(() => ports.os.signsOfLife(name, signal), signal),
  ]);
  const isOurs = talos !== undefined && presence?.is === "ours";
  const { bootId, isOther, ...said } = isOurs ? await askTalos(machine, talos, ports, now, signal) : noAnswers;
  const isElsewhere = presence !== undefined && !presence.wrongDate && (!isOurs || isOther);
  // A machine that is serving is queried only once, so fall back to the last observed Node: a busy Kubernetes API must not hide a changed
  // address.
  const nodeOf = async () => (await ifAnswered(() => ports.cluster.node(name, signal), signal)) ?? known;
  const movedTo = isElsewhere && machine.address ? otherAddresses(machine, await nodeOf()) : undefined;
  const os: OsReading = {
    at: now,
    ...(presence && { talos: isOther ? "foreign" : presence.is }),
    ...(presence?.wrongDate && { wrongDate: presence.wrongDate }),
    ...said,
    ...(signs?.length && !isOther && { answering: signs.filter(({ answered }) => answered).map(({ service }) => service) }),
    // If Talos is expected to respond, its silence matters more than a refused connection, so the refusal is recorded only without Talos.
    ...(!talos && signs?.some(({ refused }) => refused) && { refuses: true }),
    ...(movedTo && { movedTo }),
  };
  return { os, bootId };
}

type Answers = Omit<OsReading, "at"> & { readonly bootId: string | undefined; readonly isOther: boolean };

const noAnswers: Answers = { bootId: undefined, isOther: false };

async function askTalos(machine: Machine, talos: Talos, ports: Asked, now: number, signal: AbortSignal | undefined): Promise<Answers> {
  try {
    // DHCP may have given this machine's address to another machine of the cluster.
    if (compareIdentity(machine, await talos.system(signal)).differs !== undefined) return { ...noAnswers, isOther: true };
    const health = await readTalosHealth(talos, machine.role, signal);
    const mistake = misconfigurationOf(health);
    const needsChange = mistake !== undefined || isTalosSick(health);
    // The last change is only a hint, so a failure of the store must not discard what Talos has answered.
    const lastChange = needsChange ? await ports.history.lastConfigChange(machine.name).catch(() => undefined) : undefined;
    return {
      ...noAnswers,
      ...health,
      ...(mistake && {
        misconfiguration: { ...mistake, isDeclared: ports.configs.has(machine.name) && !ports.configs.followed?.has(machine.name) },
      }),
      ...(lastChange && { lastChange }),
      bootId: await ifAnswered(() => talos.bootId(signal), signal),
    };
  } catch (error) {
    const credential = await ifAnswered(async () => ports.talos.credential());
    return { ...noAnswers, unread: { why: messageOf(error), isExpired: credential !== undefined && credential.expiresAt <= now } };
  }
}

const maxLines = 3;
const maxFaults = 8;
/** How far before the start of a trouble the BMC's log is still used, because an earlier entry may show the cause. */
const leadMs = 3_600_000;

/**
 * Reads the failed parts and the event log from the BMC.
 *
 * @param known `last`: the previous hardware reading. `since`: when the trouble began
 */
export async function examineBmc(
  machine: string,
  { power }: Asked,
  known: { readonly last: Hardware | undefined; readonly since: number; readonly now: number },
  signal: AbortSignal | undefined,
): Promise<BmcReading> {
  const { last, now, since } = known;
  const hardware = (await ifAnswered(() => power.of(machine).hardware?.(last, signal), signal)) ?? last;
  const all = (await ifAnswered(() => power.of(machine).eventLog({ limit: 16 }, signal), signal)) ?? [];
  // An entry without a timestamp is attributed to this trouble only if it is among the newest entries.
  const recent = all.filter(({ at }, index) => (at === undefined ? index >= all.length - maxLines : Date.parse(at) >= since - leadMs));
  return { at: now, faults: hardware?.faults.slice(0, maxFaults) ?? [], log: recent.filter(tells).slice(-maxLines) };
}

const tells = ({ opened, power, severity }: LogEntry): boolean =>
  severity === "critical" || severity === "warning" || opened === true || power === "ac-lost" || power === "button";
