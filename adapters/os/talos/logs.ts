import { readAll } from "#events";
import { type Ask, type Client, checkedMessage } from "./client.ts";
import { ContainerDriver, type Data } from "./gen/common_pb.ts";
import { type LogsRequest, MachineService } from "./gen/machine_pb.ts";

/** Talos keeps 1 MiB of each service's log. */
const maxLogBytes = 4 * 1024 * 1024;
const maxLineLength = 8192;

/** The bytes of a stream of data. */
export async function* bytesOf(chunks: AsyncIterable<Data>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) yield checkedMessage(chunk).bytes;
}

/** Reads the log of one of Talos's services, oldest line first. Every role may read it. */
export const readServiceLog = (ask: Ask, id: string, signal: AbortSignal | undefined, tailLines = -1): Promise<string[]> =>
  readLog(ask, { namespace: "system", driver: ContainerDriver.CONTAINERD, id, tailLines }, signal);

/** Reads the end of a container's log, like `talosctl logs -k`. A program that rejects a flag may print a long usage text after its error. */
export const readContainerLog = (ask: Ask, id: string, signal: AbortSignal | undefined): Promise<string[]> =>
  readLog(ask, { namespace: "k8s.io", driver: ContainerDriver.CRI, id, tailLines: 500 }, signal);

const readLog = (
  ask: Ask,
  request: Pick<LogsRequest, "namespace" | "driver" | "id" | "tailLines">,
  signal: AbortSignal | undefined,
): Promise<string[]> =>
  ask(MachineService, { operation: `logs ${request.id}`, signal }, async (calls, options) => {
    const bytes = await readAll(maxLogBytes, bytesOf(calls.logs(request, options)));
    return new TextDecoder()
      .decode(bytes)
      .split("\n")
      .map((line) => line.slice(0, maxLineLength));
  });

/** Reads the kernel log, one line at a time. */
export async function* readDmesg(
  client: Client,
  which: { follow?: boolean; tail?: boolean },
  signal: AbortSignal | undefined,
): AsyncGenerator<string> {
  const { follow = false, tail = false } = which;
  const call = { operation: "dmesg", lasting: follow ? ("silent" as const) : undefined, signal };
  for await (const line of client.listen(MachineService, call, (calls, options) => calls.dmesg({ follow, tail }, options))) {
    yield Buffer.from(checkedMessage(line).bytes).toString("utf8").trimEnd();
  }
}
