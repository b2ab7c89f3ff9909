import { timestampDate } from "@bufbuild/protobuf/wkt";
import { Code } from "@connectrpc/connect";
import { excerpt, LightsoutError, type Permit, UnsupportedError } from "#events";
import type { DeadMember, EtcdAlarm, TalosEtcd, TalosReceipt } from "../port.ts";
import { sent } from "./acts.ts";
import { type Client, checkedMessage, onlyMessage } from "./client.ts";
import { answerOf, talosError } from "./failures.ts";
import { EtcdMemberAlarm_AlarmType as Alarm, MachineService, type ServiceInfo } from "./gen/machine_pb.ts";
import { getResource } from "./resources.ts";
import { flag } from "./spec.ts";

/** Formats an id like etcdctl. */
const hex = (id: bigint): string => id.toString(16).padStart(16, "0");

const alarmNames: Readonly<Record<number, EtcdAlarm["alarm"]>> = { [Alarm.NOSPACE]: "no-space", [Alarm.CORRUPT]: "corrupt" };

/**
 * @param timeoutMs for the first answer of etcd
 * @param longMs for transferring snapshots, and for leaving the cluster, which waits for the other members
 */
export function createEtcd(client: Client, timeoutMs: number, longMs: number): TalosEtcd {
  const { ask } = client;
  return {
    running: (signal) => hasStarted(client, signal),
    failure: (signal) => readFailure(client, signal),
    members: (signal) =>
      ask(MachineService, { operation: "etcd members", timeoutMs, signal }, async (calls, options) =>
        onlyMessage(await calls.etcdMemberList({}, options)).members.map(({ id, hostname, isLearner, peerUrls }) => ({
          id: hex(id),
          name: hostname,
          learner: isLearner,
          peerUrls,
        })),
      ),
    status: (signal) =>
      ask(MachineService, { operation: "etcd status", timeoutMs, signal }, async (calls, options) => {
        const { memberStatus: status } = onlyMessage(await calls.etcdStatus({}, options));
        return {
          member: hex(status?.memberId ?? 0n),
          leader: status?.leader ? hex(status.leader) : undefined,
          learner: status?.isLearner ?? false,
          // A response without a status does not mean that the member is healthy.
          errors: status ? status.errors : ["the machine reported no status"],
          dbSize: Number(status?.dbSize ?? 0n),
          raftIndex: status?.raftIndex ?? 0n,
          raftApplied: status?.raftAppliedIndex ?? 0n,
        };
      }),
    alarms: (signal) =>
      ask(MachineService, { operation: "etcd alarms", timeoutMs, signal }, async (calls, options) => {
        const { messages } = await calls.etcdAlarmList({}, options);
        const raised = messages.flatMap((message) => checkedMessage(message).memberAlarms).filter(({ alarm }) => alarm !== Alarm.NONE);
        return raised.map(({ memberId, alarm }) => ({ member: hex(memberId), alarm: alarmNames[alarm] ?? "unknown" }));
      }),
    async *snapshot(signal) {
      const call = { operation: "etcd snapshot", firstMs: timeoutMs, timeoutMs: longMs, signal };
      for await (const chunk of client.listen(MachineService, call, (calls, options) => calls.etcdSnapshot({}, options))) {
        yield checkedMessage(chunk).bytes;
      }
    },
    upload: (snapshot, signal) => upload(client, snapshot, longMs, signal),
    forfeitLeadership: (signal) =>
      ask(MachineService, { operation: "etcd forfeit-leadership", timeoutMs, signal }, async (calls, options) => {
        return onlyMessage(await calls.etcdForfeitLeadership({}, options)).member || undefined;
      }),
    async leave(permit) {
      const act = client.admit(permit, "etcd-remove-member");
      const operation = "etcd leave";
      // Leaving may take minutes, so its own deadline cannot show soon that etcd does not run.
      await act.ask(MachineService, { operation, timeoutMs, signal: act.signal }, (calls, options) => calls.etcdStatus({}, options));
      return await act.send(MachineService, { operation, timeoutMs: longMs }, async (calls, options) => {
        onlyMessage(await calls.etcdLeaveCluster({}, options));
        return sent("left the etcd cluster");
      });
    },
    removeMember: (permit, member) => removeMember(client, permit, member, timeoutMs),
  };
}

const readService = ({ ask }: Client, signal: AbortSignal | undefined): Promise<ServiceInfo | undefined> =>
  ask(MachineService, { operation: "service etcd", signal }, async (calls, options) =>
    onlyMessage(await calls.serviceList({}, options)).services.find(({ id }) => id === "etcd"),
  );

/** After each crash the resource is gone for 5 s. Such an etcd has its data, and must not look like one that waits for a bootstrap. */
async function hasStarted(client: Client, signal: AbortSignal | undefined): Promise<boolean> {
  if (flag((await getResource(client.ask, service, { operation: "etcd service", signal }))?.running)) return true;
  const etcd = await readService(client, signal);
  if (etcd?.state === "Running") return true;
  return etcd?.state === "Waiting" && (etcd.events?.events.some(({ msg }) => msg.includes("going to restart")) ?? false);
}

async function readFailure(client: Client, signal: AbortSignal | undefined): Promise<string | undefined> {
  const etcd = await readService(client, signal);
  if (etcd?.state !== "Failed") return undefined;
  const { msg = "Talos gives no reason", ts } = etcd.events?.events.at(-1) ?? {};
  return `${excerpt(msg, 300)}${ts ? ` (${timestampDate(ts).toJSON()})` : ""}`;
}

/** Well below the largest message that Talos accepts. */
const chunkBytes = 1024 * 1024;

/** If the snapshot cannot be read to its end, cancel the call. Otherwise the machine would treat the part that it has as complete. */
async function upload(
  client: Client,
  snapshot: AsyncIterable<Uint8Array>,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  let broken: { readonly error: unknown } | undefined;
  const source = snapshot[Symbol.asyncIterator]();
  const read = async () => {
    try {
      return await source.next();
    } catch (error) {
      broken = { error };
      throw error;
    }
  };
  async function* chunks() {
    for (let next = await read(); !next.done; next = await read()) {
      for (let at = 0; at < next.value.length; at += chunkBytes) yield { bytes: next.value.subarray(at, at + chunkBytes) };
    }
  }
  try {
    await client.ask(MachineService, { operation: "etcd recover", timeoutMs, signal }, async (calls, options) => {
      onlyMessage(await calls.etcdRecover(chunks(), options));
    });
  } catch (error) {
    throw broken ? broken.error : error;
  } finally {
    // Not awaited, because a source that hangs would block this call too.
    source.return?.().catch(() => undefined);
  }
}

/** Talos lists this resource only while the service runs. */
const service = { namespace: "runtime", type: "Services.v1alpha1.talos.dev", id: "etcd" };

async function removeMember(client: Client, permit: Permit, dead: DeadMember, timeoutMs: number): Promise<TalosReceipt> {
  const { machine, name } = dead;
  const memberId = parseId(client.machine, dead.id);
  if (machine === client.machine) throw new UnsupportedError(machine, "etcd remove-member", "a machine cannot remove its own member");
  const act = client.admit(permit, "etcd-remove-member", machine);
  const { members } = await act.ask(MachineService, { operation: "etcd members", timeoutMs, signal: act.signal }, async (calls, options) =>
    onlyMessage(await calls.etcdMemberList({}, options)),
  );
  const found = members.find(({ id }) => id === memberId);
  if (!found) return { did: "already", answer: `there is no member ${hex(memberId)}` };
  if (found.hostname !== name) {
    const why = `member ${hex(memberId)} is ${found.hostname || "a member that never started"}, not ${name || "a member that never started"}`;
    throw talosError({ machine: client.machine, operation: "etcd remove-member", sent: false }, "LO_TALOS_REFUSED", why);
  }
  try {
    return await act.send(MachineService, { operation: "etcd remove-member" }, async (calls, options) => {
      onlyMessage(await calls.etcdRemoveMemberByID({ memberId }, options));
      return sent(`removed member ${hex(memberId)}`);
    });
  } catch (error) {
    const answer = answerOf(error);
    if (answer?.code !== Code.NotFound) throw error;
    return { did: "already", answer: answer.message };
  }
}

function parseId(machine: string, id: string): bigint {
  if (/^[0-9a-f]{1,16}$/i.test(id) && BigInt(`0x${id}`) !== 0n) return BigInt(`0x${id}`);
  throw new LightsoutError("LO_CONFIG", `${machine}: "${id.slice(0, 40)}" is not an etcd member id`, {
    hint: "Write it as etcdctl shows it: up to 16 hexadecimal digits",
  });
}
