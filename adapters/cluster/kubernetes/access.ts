import { explain } from "#events";
import type { AccessFailure } from "../port.ts";
import type { KubeClient } from "./client.ts";
import { refusal } from "./failures.ts";
import { field, text } from "./json.ts";
import { describePermission, type Permission, permissions, review } from "./permissions.ts";

/** A recovery reads and patches Nodes, reads their leases, and waits until pods and volume attachments are gone. */
const recoveryResources = ["nodes", "leases", "pods", "volumeattachments"];

/** Node's error codes for an untrusted server certificate, and for a rejected client certificate. Dates are left to the clock check. */
const tlsRejection = /SELF_SIGNED|^UNABLE_TO_(VERIFY|GET_ISSUER)|CERT_SIGNATURE|CERT_ALTNAME|_ALERT_(\w*CERTIFICATE|UNKNOWN_CA)/;

function isKubeconfigFailure(error: unknown): boolean {
  const status = refusal(error)?.status;
  const code = text(field(error, "cause", "code")) ?? "";
  // Every authenticated user may review its own permissions, so a 403 means that the request was anonymous.
  return status === 401 || status === 403 || code === "LO_CONFIG" || tlsRejection.test(code);
}

/** Asks the API about the permissions that every site needs. Implements `Cluster.checkAccess`. */
export async function checkAccess(client: KubeClient, signal?: AbortSignal): Promise<AccessFailure | undefined> {
  const missing: Permission[] = [];
  try {
    for (const permission of permissions) {
      if (permission.only === undefined && !(await review(client, permission, signal))) missing.push(permission);
    }
  } catch (error) {
    if (isKubeconfigFailure(error)) return { cause: "kubeconfig", why: explain(field(error, "cause") ?? error), blocksRecovery: true };
    throw error;
  }
  if (missing.length === 0) return undefined;
  return {
    cause: "rbac",
    why: `Missing: ${missing.map(describePermission).join(", ")}`,
    blocksRecovery: missing.some(({ resource }) => recoveryResources.includes(resource)),
  };
}
