import { Code, ConnectError } from "@connectrpc/connect";
import { type Clock, DeviceError } from "#events";
import { ImageNotFoundError, type ImageStore } from "../port.ts";
import { type Call, type Client, onlyMessage } from "./client.ts";
import { answerOf } from "./failures.ts";
import { ContainerDriver, ContainerdNamespace } from "./gen/common_pb.ts";
import { ImageService } from "./gen/image_pb.ts";
import { MachineService } from "./gen/machine_pb.ts";
import { readDmesg } from "./logs.ts";
import { readVersion, since } from "./versions.ts";

const namespaces = { system: ContainerdNamespace.NS_SYSTEM, cri: ContainerdNamespace.NS_CRI } as const;

/** On an installed machine, installer images must be in `system`. */
export const storeOf = (store: ImageStore) => ({ driver: ContainerDriver.CRI, namespace: namespaces[store] });

/** Talos's own retries get this long to make progress after a registry error. */
const retryWindowMs = 30_000;

/** An image's name appears three times before the cause, so the end of a long error is kept. */
const causeIn = (error: string): string =>
  error
    .replace(/^.*failed to (?:pull image|resolve reference) "[^"]*": /s, "")
    .trim()
    .slice(-400);

interface Pull {
  readonly image: string;
  readonly into: ImageStore;
  readonly timeoutMs: number;
}

/**
 * Pulls an image, and returns its name for the upgrade.
 *
 * Talos 1.13.9 retries every registry error except "not found" for 20 minutes, and reports it only in the kernel log. So the pull ends
 * with a temporary error if no progress follows such a line. A pull that is merely slow continues.
 */
export async function pullImage(client: Client, clock: Clock, pull: Pull, signal: AbortSignal | undefined): Promise<string> {
  const stop = new AbortController();
  const call = {
    operation: "image pull",
    timeoutMs: pull.timeoutMs,
    signal: signal ? AbortSignal.any([signal, stop.signal]) : stop.signal,
  };
  let updates = 0;
  const stopIfStuck = async (): Promise<void> => {
    for await (const line of readDmesg(client, { follow: true, tail: true }, call.signal)) {
      if (!line.includes("retrying error: ") || !line.includes(`${pull.image}"`)) continue;
      const updatesBefore = updates;
      await clock.sleep(retryWindowMs, call.signal);
      if (updates > updatesBefore) continue;
      const about = { target: client.machine, operation: call.operation, effect: "none" } as const;
      return stop.abort(new DeviceError("LO_TALOS_REFUSED", about, causeIn(line), { isTemporary: true }));
    }
  };
  // If the kernel log cannot be read, the pull still ends at its timeout.
  stopIfStuck().catch(() => undefined);
  try {
    return await requestPull(client, pull, call, () => {
      updates += 1;
    });
  } catch (error) {
    const answer = answerOf(error);
    throw answer?.code === Code.NotFound ? new ImageNotFoundError(client.machine, causeIn(answer.message)) : error;
  } finally {
    stop.abort("done");
  }
}

/** Uses the image service from 1.13 on. The machine service of earlier versions reports no progress. */
async function requestPull(client: Client, { image, into }: Pull, call: Call, onProgress: () => void): Promise<string> {
  const { tag } = await readVersion(client.ask, client.machine, call.signal);
  if (!since(tag, 13)) {
    await client.ask(MachineService, call, async (calls, options) =>
      onlyMessage(await calls.imagePull({ namespace: namespaces[into], reference: image }, options)),
    );
    return image;
  }
  return await client.ask(ImageService, call, async (calls, options) => {
    let name = "";
    for await (const { response } of calls.pull({ containerd: storeOf(into), imageRef: image }, options)) {
      if (response.case === "name") name = response.value;
      onProgress();
    }
    if (name === "") throw new ConnectError("the pull ended without the image's name", Code.Internal);
    return name;
  });
}
