import { DeviceError } from "#events";
import type { KubeClient } from "./client.ts";

import { field, text, textAt } from "./json.ts";
import { account } from "./kubeconfig.ts";

/** Asks for a token of Lightsout's account (TokenRequest). The API server may grant a shorter lifetime, and stores nothing. */
export async function requestToken(client: KubeClient, seconds: number): Promise<{ token: string; expiresAt: number }> {
  const call = {
    method: "POST",
    path: `/api/v1/namespaces/${account.namespace}/serviceaccounts/${account.name}/token`,
    target: `ServiceAccount ${account.namespace}/${account.name}`,
    operation: "create a token",
    body: { apiVersion: "authentication.k8s.io/v1", kind: "TokenRequest", spec: { expirationSeconds: seconds } },
  } as const;
  const status = field(await client.call(call), "status");
  const [token, expiresAt] = [text(field(status, "token")), Date.parse(textAt(status, "expirationTimestamp"))];
  if (token && !Number.isNaN(expiresAt)) return { token, expiresAt };
  throw new DeviceError(
    "LO_CLUSTER_PROTOCOL",
    { target: call.target, operation: call.operation, effect: "none" },
    "the response has no token",
    {
      hint: "Check that the server in the kubeconfig is a Kubernetes API, and that no proxy intercepts the request",
    },
  );
}
