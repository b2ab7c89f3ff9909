import { randomBytes } from "node:crypto";
import { DeviceError, effectOf, present } from "#events";
import type { Download, Downloads } from "../../firmware/downloads.ts";
import { type CheckedImage, imageName, streamImage } from "../../firmware/image.ts";
import type { TaskReceipt, TaskRef } from "../../firmware/port.ts";
import { accepted, isPassing, type Reply } from "../reply.ts";
import type { Acting } from "./context.ts";
import type { UpdateRequest } from "./plan.ts";
import { serviceTaskId, withoutSecret } from "./task-state.ts";
import { findTask, taskInReply } from "./tasks.ts";

export interface Transfer extends UpdateRequest {
  readonly image: CheckedImage;
  /** The tasks before the request. */
  readonly before: readonly TaskRef[];
  readonly onProgress: (sentBytes: number) => void;
}

const pollMs = 2000;
/** How long a download may make no progress. */
const stalledMs = 10 * 60_000;

/** Throws unless the BMC has accepted the request. */
export async function receiptOf(acting: Acting, reply: Reply): Promise<TaskReceipt> {
  const about = { target: acting.client.machine, operation: acting.permit.verb };
  const summary = withoutSecret(reply.summary);
  if (reply.status === 403 && !isPassing(reply)) {
    throw new DeviceError("LO_BMC_REFUSED", { ...about, effect: "none" }, `the BMC answered ${summary}`, {
      hint: "Give this BMC user the Administrator role, and check the BMC's licence and lockdown mode",
    });
  }
  accepted({ ...reply, summary }, { ...about, changes: true });
  return { did: "sent", answer: summary, ...present({ task: await taskInReply(acting, reply) }) };
}

/** A multipart upload (DSP0266 12.6.2.2). It has a Content-Length, because BMCs refuse chunked bodies. */
export async function push(acting: Acting, { image, onProgress, parameters, path }: Transfer): Promise<TaskReceipt> {
  const { client, permit, signal } = acting;
  const boundary = randomBytes(20).toString("hex");
  const partHead = (names: string, type: string): string =>
    `--${boundary}\r\nContent-Disposition: form-data; ${names}\r\nContent-Type: ${type}\r\n\r\n`;
  const first = `${partHead('name="UpdateParameters"', "application/json")}${JSON.stringify(parameters)}\r\n`;
  const head = Buffer.from(first + partHead(`name="UpdateFile"; filename="${imageName(image.file)}"`, "application/octet-stream"));
  const tail = Buffer.from(`\r\n--${boundary}--\r\n`);
  async function* chunks(): AsyncGenerator<Buffer> {
    yield head;
    yield* streamImage(image, onProgress);
    yield tail;
  }
  const upload = { length: head.length + image.bytes + tail.length, chunks: chunks() };
  const headers = { "content-type": `multipart/form-data; boundary=${boundary}` };
  return receiptOf(acting, await client.change({ method: "POST", path, headers, upload, gate: () => permit.gate(), signal }));
}

/** SimpleUpdate. After a lost answer the image stays on offer, because the BMC may be about to download it. */
export async function pull(acting: Acting, transfer: Transfer, downloads: Downloads): Promise<TaskReceipt> {
  const { client, permit, service, signal } = acting;
  const download = await downloads.offer(client.machine, transfer.image);
  let receipt: TaskReceipt;
  try {
    const body = { ImageURI: download.url, ...transfer.parameters };
    receipt = await receiptOf(
      acting,
      await client.change({ method: "POST", path: transfer.path, body, gate: () => permit.gate(), signal }),
    );
  } catch (error) {
    if (effectOf(error) === "none") await download.withdraw().catch(() => undefined);
    throw error;
  }
  await awaitDownload(acting, transfer, download, receipt.task);
  // Only now is the state of the UpdateService about this update, and not the previous one.
  return service.quirks.updatesWithoutTask && !receipt.task ? { ...receipt, task: { id: serviceTaskId } } : receipt;
}

/** Returns when the BMC has the image, or its task has stopped running. */
async function awaitDownload(acting: Acting, transfer: Transfer, download: Download, task: TaskRef | undefined): Promise<void> {
  const { client, clock, signal } = acting;
  const { before, image, onProgress } = transfer;
  let last = { sentBytes: 0, at: clock.mono() };
  for (;;) {
    // A BMC may be too busy to answer while it downloads.
    const found = await findTask(acting, { kind: "update", before, task }).catch(() => undefined);
    const { failure, sentBytes } = await download.status();
    if (sentBytes !== last.sentBytes) {
      last = { sentBytes, at: clock.mono() };
      onProgress(sentBytes);
    }
    if (sentBytes === image.bytes || found?.state === "done" || found?.state === "staged") return;
    const hasFailed = found?.state === "failed";
    if (hasFailed || clock.mono() - last.at > stalledMs) {
      await download.withdraw();
      const message = [`the BMC downloaded ${sentBytes} of ${image.bytes} bytes`, found?.raw, failure].filter(Boolean).join("; ");
      const about = { target: client.machine, operation: "flash", effect: "unknown" } as const;
      throw new DeviceError(hasFailed ? "LO_BMC_REFUSED" : "LO_BMC_TIMEOUT", about, message, {
        hint: `Check that the BMC can reach ${new URL(download.url).origin}`,
      });
    }
    await clock.sleep(pollMs, signal);
  }
}
