import { basename } from "node:path";
import { explain, LightsoutError } from "#events";
import { readText } from "../files/read.ts";
import { runCommand } from "./command.ts";
import type { Cni } from "./port.ts";

export interface CniOptions {
  /** Manifest files, or a program with its arguments. `undefined`: there is nothing to do. */
  readonly by: { readonly manifests: readonly string[] } | { readonly command: readonly string[] } | undefined;
  /** Applies manifests to the cluster and returns one entry for each object. */
  readonly apply: (manifests: string, signal?: AbortSignal) => Promise<readonly string[]>;
  /** Path of the kubeconfig, which the program gets as `KUBECONFIG`. */
  readonly kubeconfig: () => string;
  /** Timeout for the program in milliseconds; default 10 minutes. */
  readonly timeoutMs?: number;
}

/**
 * Installs the network from manifest files, or runs a program that installs it. The program runs without a shell, with a deadline, and with
 * only the environment variables that it needs.
 */
export function createCni({ by, apply, kubeconfig, timeoutMs = 600_000 }: CniOptions): Cni {
  if (by === undefined) {
    const nothing = "nothing: Talos installs the CNI that is set in its configuration";
    return { describe: () => nothing, install: async () => nothing };
  }
  if ("manifests" in by) {
    return {
      describe: () => `applies ${by.manifests.map((file) => basename(file)).join(", ")}`,
      async install(signal) {
        const applied: string[] = [];
        for (const file of by.manifests) applied.push(...(await apply(await read(file), signal)));
        return `${applied.length} objects from ${by.manifests.map((file) => basename(file)).join(", ")}`;
      },
    };
  }
  return {
    describe: () => `runs ${by.command.join(" ")}`,
    async install(signal) {
      await runCommand(by.command, { environment: { KUBECONFIG: kubeconfig() }, timeoutMs, signal });
      return `${by.command[0]}: done`;
    },
  };
}

async function read(file: string): Promise<string> {
  try {
    return await readText(file, "manifest");
  } catch (error) {
    throw new LightsoutError("LO_CNI", explain(error), { hint: "Correct cni.manifests in lightsout.yaml" });
  }
}
