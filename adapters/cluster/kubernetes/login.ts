import { statSync } from "node:fs";
import { LightsoutError } from "#events";
import { type Credentials, createCredentials } from "./credentials.ts";
import { type KubeconfigSource, loadKubeconfig } from "./kubeconfig.ts";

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
  const load = () => {
    const context = loadKubeconfig(source);
    void login?.credentials.close();
    login = { server: context.cluster.server.replace(/\/+$/, ""), credentials: createCredentials(context) };
  };
  const refresh = () => {
    const version = source.file === undefined ? "text" : versionOf(source.file);
    if (version === undefined || version === read) return;
    try {
      load();
    } catch (error) {
      // Not marked as read: the next call says the same again.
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
        hint: "Make the cluster first, or copy its kubeconfig there",
      });
    },
    close: async () => login?.credentials.close(),
  };
}

/** A value that changes whenever the file is replaced or written; `undefined` if there is no such file. */
function versionOf(file: string): string | undefined {
  const found = statSync(file, { throwIfNoEntry: false });
  return found && `${found.ino}/${found.mtimeMs}/${found.size}`;
}
