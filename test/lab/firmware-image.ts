import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import type { FirmwareComponent, FirmwareImage } from "#adapters/power/firmware/port.ts";
import { isObject, jsonOf } from "#events";

/** What a simulated BMC reads from the first line of an image, as a real one reads its signed header. */
export interface ImageHeader {
  readonly component: FirmwareComponent;
  readonly version: string;
  readonly model: string;
}

/** Writes a firmware image that the lab's BMCs accept. */
export async function writeLabImage(file: string, header: ImageHeader, bytes = 4096): Promise<FirmwareImage> {
  const content = Buffer.alloc(bytes);
  content.write(`${JSON.stringify(header)}\n`);
  await writeFile(file, content);
  return { component: header.component, model: header.model, file, sha256: createHash("sha256").update(content).digest("hex") };
}

/** `undefined` if these are not the first bytes of an image. */
export function headerOf(start: Buffer): ImageHeader | undefined {
  const header = jsonOf(start.toString("utf8", 0, Math.max(0, start.indexOf("\n"))));
  if (!isObject(header)) return undefined;
  const { component, model, version } = header;
  if (component !== "bios" && component !== "bmc") return undefined;
  return typeof model === "string" && typeof version === "string" ? { component, model, version } : undefined;
}
