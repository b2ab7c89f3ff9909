import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { stringify } from "yaml";
import { isOfAccount, type KubeContext, loadKubeconfig, readPems } from "#adapters/cluster/kubernetes/kubeconfig.ts";
import { readTextSync } from "#adapters/files/read.ts";
import { writePrivate } from "#adapters/private-file.ts";
import { LightsoutError, present } from "#events";
import type { Config } from "../../../schema/schema.ts";
import { ignoreInGit } from "./git-ignore.ts";

export const usualName = "lightsout.kubeconfig";

/** The file for the account's login. */
export interface LoginFile {
  readonly file: string;
  /** The name that the configuration expects its context to have. */
  readonly context?: string;
  /** What it has now, if that is a login of the account in this cluster. */
  readonly before?: KubeContext;
}

/** The configured kubeconfig if it is the account's, or else a file of our own. Throws rather than choose a file with another login. */
export function chooseLoginFile(folder: string, configured: Config["cluster"], admin: KubeContext): LoginFile {
  const usual = join(folder, usualName);
  for (const source of [present({ file: configured?.kubeconfig, context: configured?.context }), { file: usual }]) {
    const { file } = source;
    if (file === undefined) continue;
    if (!existsSync(file)) return { ...source, file };
    const before = readOwn(source);
    if (!before) continue;
    if (
      readPems(before).ca?.trim() === readPems(admin).ca?.trim() &&
      (readPems(admin).ca || before.cluster.server === admin.cluster.server)
    )
      return { file, before };
    // The same address with another authority: the cluster was made again.
    if (before.cluster.server === admin.cluster.server && before.contexts.length === 1) return { ...source, file };
    throw new LightsoutError("LO_INIT_FILE", `${file} is for the cluster at ${before.cluster.server}, not ${admin.cluster.server}`, {
      hint: "Choose that cluster with kubectl config use-context, or move the file away",
    });
  }
  throw new LightsoutError("LO_INIT_EXISTS", `${usual} is not a kubeconfig for Lightsout's account, and was not overwritten`, {
    hint: "Move it away, and run this command again",
  });
}

function readOwn(source: { readonly file?: string; readonly context?: string }): KubeContext | undefined {
  try {
    const context = loadKubeconfig(source);
    return isOfAccount(context) ? context : undefined;
  } catch {
    return undefined;
  }
}

/** The kubeconfig with a new token. A renewed file keeps all else, such as an address that a person has chosen. */
export function withToken({ before, context, file }: LoginFile, admin: KubeContext, token: string): string {
  if (before?.user.token) return readTextSync(file, "login").replaceAll(before.user.token, token);
  const { ca } = readPems(admin);
  const { "certificate-authority": _, ...cluster } = admin.cluster;
  return stringify(
    {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: admin.name, cluster: { ...cluster, "certificate-authority-data": ca && Buffer.from(ca).toString("base64") } }],
      users: [{ name: "lightsout", user: { token } }],
      contexts: [{ name: context ?? admin.name, context: { cluster: admin.name, user: "lightsout" } }],
      "current-context": context ?? admin.name,
    },
    { lineWidth: 0 },
  );
}

/** Only this user can read a new file. A renewed file keeps its readers, which may include the service. Git ignores both. */
export async function writeLogin(file: string, text: string): Promise<void> {
  const target = await realpath(file).catch(() => file);
  try {
    // The star is for the temporary file.
    await ignoreInGit(dirname(target), `/${basename(target).replace(/[\\*?[]/g, "\\$&")}*`);
    await writePrivate(target, text, { mayStayPublic: true });
  } catch (cause) {
    throw new LightsoutError("LO_INIT_FILE", `${file} cannot be written (${(cause as NodeJS.ErrnoException).code})`, {
      hint: "Run this command as a user who may write to that folder",
      cause,
    });
  }
}
