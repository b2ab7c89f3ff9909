import { statSync } from "node:fs";
import { isSameJson, LightsoutError } from "#events";
import { type Credentials, createCredentials } from "./credentials.ts";
import { type KubeContext, type KubeconfigSource, loadKubeconfig } from "./kubeconfig.ts";

/** The address of the API, and the credentials for it. */
export interface Login {
  /** Such as `https://10.0.0.5:6443`. */
  readonly server: string;
  readonly credentials: Credentials;
}

/**
 * The current login of a kubeconfig. A file that has changed is read again. The file may be missing at first, as before the cluster is
 * created: `now` throws `LO_CONFIG` until it exists. An invalid file throws `LO_CONFIG` too, unless a valid one was read before: then that
 * one stays in use.
 */
export function createLogins(source: KubeconfigSource): { now(): Login; close(): Promise<void> } {
  let read: string | undefined;
  let login: Login | undefined;
  let used: KubeContext | undefined;
  const load = () => {
    const [before, context] = [used, nextContext(source, used)];
    used = context;
    // A new login breaks the requests of the old one.
    if (before && isSameJson([before.cluster, before.user], [context.cluster, context.user])) return;
    void login?.credentials.close();
    login = { server: context.cluster.server.replace(/\/+$/, ""), credentials: createCredentials(context) };
  };
  const refresh = () => {
    const version = source.file === undefined ? "text" : versionOf(source.file);
    if (version === undefined || version === read) return;
    try {
      load();
    } catch (error) {
      // Not marked as read: the next call throws the same error.
      if (!login) throw error;
    }
    read = version;
  };
  refresh();
  return {
    now() {
      refresh();
      if (login) return login;
      throw new LightsoutError("LO_CONFIG", `${source.file} does not exist yet`, {
        hint: "Create the cluster first, or copy its kubeconfig there",
      });
    },
    close: async () => login?.credentials.close(),
  };
}

/** `kubectl config use-context` must not move a running Lightsout to another cluster. So it keeps its context while that one exists. */
function nextContext(source: KubeconfigSource, used: KubeContext | undefined): KubeContext {
  if (!used) return loadKubeconfig(source);
  try {
    const current = loadKubeconfig(source);
    if (current.cluster.server === used.cluster.server || !current.contexts.includes(used.name)) return current;
  } catch {
    // The current context may be unset or unusable, while the one in use has got new credentials.
  }
  return loadKubeconfig({ ...source, context: used.name });
}

/** A value that changes whenever the file is replaced, is written or gets another mode; `undefined` if there is no such file. */
function versionOf(file: string): string | undefined {
  try {
    const found = statSync(file, { throwIfNoEntry: false });
    return found && `${found.ino}/${found.ctimeMs}/${found.size}`;
  } catch {
    // Reading the file then fails too, with an error that says what to do.
    return "unreadable";
  }
}
