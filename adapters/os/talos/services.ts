import { timestampMs } from "@bufbuild/protobuf/wkt";
import { type Clock, present } from "#events";
import type { TalosService } from "../port.ts";
import { type Ask, onlyMessage } from "./client.ts";
import { MachineService, type ServiceInfo } from "./gen/machine_pb.ts";
import { readServiceLog } from "./logs.ts";

const maxMessageLength = 400;

/** Talos records this event when a health check begins to fail. Its `healthy` is false also for a service that has no check. */
const failedCheck = "Health check failed";
const crashed = "Error running";
const restarted = /^(Started task |Process .* started with PID)/;

const withHealthCheck = ["apid", "containerd", "cri", "etcd", "kubelet", "trustd"];
/** A service without a health check has recovered when its last crash is this old. Talos restarts it after 5 s. */
const recoveredMs = 30_000;

/** Reads the services of Talos. */
export async function readServices(ask: Ask, clock: Clock, signal: AbortSignal | undefined): Promise<readonly TalosService[]> {
  const { services } = await ask(MachineService, { operation: "services", signal }, async (calls, options) =>
    onlyMessage(await calls.serviceList({}, options)),
  );
  const found: TalosService[] = [];
  for (const service of services) {
    const { events, health, id, state } = service;
    const crash = unresolvedCrash(service, clock.now());
    const message = crash === undefined ? events?.events.at(-1)?.msg : await explainCrash(ask, id, crash, signal);
    const isFailing = crash !== undefined || message?.startsWith(failedCheck);
    const healthy = isFailing ? false : health?.healthy || undefined;
    found.push({ name: id, state, ...present({ healthy, message: message?.slice(0, maxMessageLength) || undefined }) });
  }
  return found;
}

/** A service that crashes at every start is `Running` much of the time, and its last event is then only the restart. */
function unresolvedCrash({ events, health, id, state }: ServiceInfo, now: number): string | undefined {
  const last = events?.events.findLast(({ msg }) => !restarted.test(msg) && !msg.startsWith(failedCheck));
  if (!last?.msg.startsWith(crashed)) return undefined;
  if (state !== "Running") return last.msg;
  if (health?.healthy) return undefined;
  const isRecent = last.ts !== undefined && Math.abs(now - timestampMs(last.ts)) < recoveredMs;
  return withHealthCheck.includes(id) || isRecent ? last.msg : undefined;
}

/** From 1.12 on the event quotes the program's last output. For etcd that is its usage text, so the error may still be only in its log. */
async function explainCrash(ask: Ask, id: string, event: string, signal: AbortSignal | undefined): Promise<string> {
  const [summary = event, quoted = ""] = event.split(' (last log "');
  const output = unquoted(quoted.replace(/"\)$/, "")).split("\n");
  const reason = errorIn(output) ?? errorIn(await readLogEnd(ask, id, signal)) ?? output.join(" ").replace(/\s+/g, " ").trim();
  return reason === "" ? summary : `${summary}: ${reason}`;
}

/** The log of an extension is not read, because it may hold secrets. */
async function readLogEnd(ask: Ask, id: string, signal: AbortSignal | undefined): Promise<string[]> {
  if (id !== "kubelet" && id !== "etcd") return [];
  try {
    return await readServiceLog(ask, id, signal, 100);
  } catch {
    // The crash is reported without its detail.
    signal?.throwIfAborted();
    return [];
  }
}

/** How the kubelet and etcd log why they exit: Go's flag parser, then fatal messages as text or JSON. */
const flagError = /^(flag provided but not defined: .*|invalid (?:boolean )?value .* for .*)/;
const fatal = /"command failed"|"Failed to start |"failed to verify flags"|"level":"(fatal|panic)"/;
const errorField = /(?: err=|"err(?:or)?":)"((?:[^"\\]|\\.){1,2000})/;

function errorIn(lines: readonly string[]): string | undefined {
  const line = lines.findLast((one) => flagError.test(one) || fatal.test(one));
  return line && unquoted(errorField.exec(line)?.[1] ?? line);
}

const unquoted = (text: string): string => text.replace(/\\(["\\n])/g, (_, character: string) => (character === "n" ? "\n" : character));
