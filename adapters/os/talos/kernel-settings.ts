import { Code } from "@connectrpc/connect";
import type { UnappliedSettings } from "../port.ts";
import type { Call, Client } from "./client.ts";
import { readFileStart } from "./facts.ts";
import { answerOf } from "./failures.ts";
import { readServiceLog } from "./logs.ts";
import { getResource, type Kind, listResources } from "./resources.ts";
import { flag, text } from "./spec.ts";
import { readVersion, since } from "./versions.ts";

const kind = (type: string): Kind => ({ namespace: "runtime", type: `${type}.runtime.talos.dev` });

/** Compares the kernel settings that the configuration requests with those in effect. */
export async function readUnappliedSettings(client: Client, signal: AbortSignal | undefined): Promise<UnappliedSettings> {
  const call = { operation: "kernel settings", signal };
  return { parameters: await readUnsetParameters(client, call), modules: await readFailedModules(client, call) };
}

/** The status has the last value that Talos wrote successfully, in the configuration's own spelling. */
async function readUnsetParameters({ ask }: Client, call: Call): Promise<string[]> {
  const unset: string[] = [];
  for (const { id, spec } of await listResources(ask, kind("KernelParamSpecs"), call)) {
    if (flag(spec.ignoreErrors)) continue;
    const status = await getResource(ask, { ...kind("KernelParamStatuses"), id }, call);
    if (!status || text(status.current) !== text(spec.value)) unset.push(id);
  }
  return unset;
}

/**
 * A module that is not listed as loaded may be built in, or be named by an alias. So it has failed only if Talos's log says so. Talos
 * retries, and logs every failure.
 */
async function readFailedModules(client: Client, call: Call): Promise<string[]> {
  const wanted = await listResources(client.ask, kind("KernelModuleSpecs"), call);
  if (wanted.length === 0) return [];
  const { tag } = await readVersion(client.ask, client.machine, call.signal);
  const unlisted: string[] = [];
  for (const { id } of wanted) {
    if (!(await isListedAsLoaded(client, tag, id.replaceAll("-", "_"), call))) unlisted.push(id);
  }
  if (unlisted.length === 0) return [];
  const log = await readServiceLog(client.ask, "controller-runtime", call.signal);
  return unlisted.filter((name) => log.some((line) => line.includes(`error loading module \\"${name}\\"`)));
}

async function isListedAsLoaded({ ask }: Client, tag: string, id: string, call: Call): Promise<boolean> {
  if (since(tag, 11)) {
    const type = since(tag, 14) ? "KernelModuleStatuses" : "LoadedKernelModules";
    return (await getResource(ask, { ...kind(type), id }, call)) !== undefined;
  }
  try {
    return text(await readFileStart(ask, `/sys/module/${id}/initstate`, call)) === "live";
  } catch (error) {
    const code = answerOf(error)?.code;
    if (code === Code.NotFound || code === Code.PermissionDenied) return false;
    throw error;
  }
}
