import { field, items, text, textAt } from "./json.ts";
import type { NodeAccess } from "./nodes.ts";
import { listPods } from "./pods.ts";

const cephDriver = /(^|\.)(rbd|cephfs)\.csi\.ceph\.com$/;
const cephPlugin = /^--?type=(rbd|cephfs)$/;
/** A value from the environment is not visible here, so only an explicit false counts as off. */
const fencingOn = /^--?enable-fencing(?!=(false|f|0)$)/i;

/**
 * Whether ceph-csi blocklists the Node when the out-of-service taint detaches these VolumeAttachments. That needs `--enable-fencing` on the
 * Node's plugin. If no plugin is found, fencing is assumed.
 */
export async function isFencedByCeph(
  access: NodeAccess,
  machine: string,
  attachments: readonly unknown[],
  signal?: AbortSignal,
): Promise<boolean> {
  if (attachments.length === 0) return false;
  const pluginArguments = (await listPods(access, machine, signal))
    .flatMap((pod) => items(field(pod, "spec", "containers")))
    .map((container) => items(field(container, "args")).flatMap((one) => text(one) ?? []))
    .filter((given) => given.some((one) => cephPlugin.test(one)))
    .flat();
  const isCeph = (driver: string): boolean => cephDriver.test(driver) || pluginArguments.includes(`--drivername=${driver}`);
  if (!attachments.some((one) => isCeph(textAt(one, "spec", "attacher")))) return false;
  return pluginArguments.length === 0 || pluginArguments.some((one) => fencingOn.test(one));
}
