import type { KubeCredential } from "#adapters/cluster/kubernetes/mod.ts";
import { type Command, dayMs, lightsout } from "#events";

/** How long before the end of a login or a certificate a person is told. */
export const expiresSoonMs = 30 * dayMs;

/** What a person does about a kubeconfig whose login ends. `command` needs an administrator's kubeconfig as the current one. */
export const renewKubeconfig = ({
  isOfAccount,
}: Pick<KubeCredential, "isOfAccount">): { readonly hands: string; readonly command: Command } => ({
  hands: isOfAccount
    ? "Renew it from the folder that contains lightsout.yaml, using an administrator's kubeconfig"
    : "Replace the file, or create a service account from the folder that contains lightsout.yaml and set cluster.kubeconfig to its file",
  command: lightsout("init", undefined, "--cluster"),
});
