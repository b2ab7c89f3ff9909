import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { LightsoutError } from "#events";
import { isAbsent } from "../files/error.ts";
import { readBytes } from "../files/read.ts";
import { writePrivate } from "../private-file.ts";
import type { Kubeconfig } from "./port.ts";

/** A kubeconfig in a file. If no file is configured, every call throws `LO_NOT_CONFIGURED`. */
export function createKubeconfigFile(configured: string | undefined): Kubeconfig {
  const where = () => {
    if (configured !== undefined) return configured;
    throw new LightsoutError("LO_NOT_CONFIGURED", "No file for the cluster's kubeconfig is configured", {
      hint: "Set cluster.kubeconfig in lightsout.yaml. Lightsout saves the kubeconfig there when it creates the cluster",
    });
  };
  return {
    where,
    isMissing: () => configured !== undefined && !existsSync(configured),
    async keep(text) {
      const file = where();
      await keepBeside(file, text);
      await writePrivate(file, text);
      return file;
    },
  };
}

/** Saves the old content under a name with its hash, so that a repetition after a crash overwrites no other backup. */
async function keepBeside(file: string, text: string): Promise<void> {
  const before = await readBytes(file, "login").catch((error: unknown) => {
    if (isAbsent(error)) return undefined;
    throw error;
  });
  if (before === undefined || before.toString("utf8") === text) return;
  const digest = createHash("sha256").update(before).digest("hex").slice(0, 12);
  await writePrivate(`${file}.before-${digest}`, before);
}
