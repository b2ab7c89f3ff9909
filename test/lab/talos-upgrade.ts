import { createHash } from "node:crypto";
import { Code, ConnectError, type ServiceImpl } from "@connectrpc/connect";
import type { ImageService, LifecycleService } from "#adapters/os/talos/gen/image_pb.ts";
import type { LabScene } from "./talos-api.ts";
import type { TalosFaults } from "./talos-faults.ts";
import { installerSlot } from "./talos-installer.ts";
import { logMachined } from "./talos-log.ts";
import { refuse } from "./talos-rules.ts";
import type { TalosSlot } from "./talos-storage.ts";

const unresolved = (image: string, why: string) => `failed to pull image "${image}": failed to resolve reference "${image}": ${why}`;
const notFound = (image: string) =>
  new ConnectError(`error pulling image: 1 error(s) occurred:\n\t${unresolved(image, `${image}: not found`)}`, Code.NotFound);

/** Pulls an installer image as a registry gives it; throws where there is none with this name. */
export function pull(scene: LabScene, image: string): TalosSlot {
  const slot = installerSlot(image);
  if (!slot) throw notFound(image);
  scene.pulled.add(image);
  return slot;
}

/** The name that a pull answers: with a digest in place of the tag. */
const digested = (image: string) => image.replace(/:[^:]+$/, `@sha256:${createHash("sha256").update(image).digest("hex")}`);

const kubernetes = /^(?:registry\.k8s\.io\/kube-[a-z-]+|ghcr\.io\/siderolabs\/kubelet):v\d+\.\d+\.\d+\S*$/;

/**
 * Pulls an image into the store of a namespace, and yields its layers. As in Talos 1.13.9, the registry is not asked for a stored image,
 * and a denied pull is retried without a response.
 */
export async function* pullInto(scene: LabScene, namespace: number, image: string, signal: AbortSignal): AsyncGenerator<string> {
  const { clock, os, pulled } = scene;
  const stored = kubernetes.test(image) ? `${namespace === 2 ? "cri" : "system"} ${image}` : image;
  if (pulled.has(stored)) return;
  if (os.faults.registryStatus === 403) {
    const url = image.replace(/^([^/]+)\/(.+):(.+)$/, "https://$1/v2/$2/manifests/$3");
    const error = unresolved(image, `unexpected status from HEAD request to ${url}: 403 Forbidden`);
    os.host.kernelLog.write(`[talos] retrying error: ${error}`, "user");
  }
  while (os.faults.registryStatus === 403) await clock.sleep(5000, signal);
  if (os.faults.registryStatus === 404 || !(kubernetes.test(image) || installerSlot(image))) throw notFound(image);
  yield "c071c21375c9";
  if (os.faults.pullMs > 0) await clock.sleep(os.faults.pullMs, signal);
  pulled.add(stored);
}

export function imageService(scene: LabScene): ServiceImpl<typeof ImageService> {
  return {
    async *pull({ imageRef, containerd }, { signal }) {
      if (containerd?.driver === 0 && containerd.namespace === 2)
        throw new ConnectError("unsupported containerd instance", Code.InvalidArgument);
      for await (const layerId of pullInto(scene, containerd?.namespace ?? 0, imageRef, signal))
        yield { response: { case: "pullProgress", value: { layerId } } };
      yield { response: { case: "name", value: digested(imageRef) } };
    },
  };
}

/** Installs and does nothing else: no etcd check, no drain, no reboot. The call ends well also when the installer did not. */
export function lifecycleService(scene: LabScene): ServiceImpl<typeof LifecycleService> {
  const { os } = scene;
  return {
    async *upgrade({ source }) {
      const name = source?.imageName ?? "";
      if (os.boot.isInstalling) refuse(Code.FailedPrecondition, "another installation/upgrade is already in progress");
      const image = [...scene.pulled].find((one) => one === name || digested(one) === name);
      if (!image) refuse(Code.NotFound, `image ${name} not found in the store`);
      if (!os.slots.a && !os.slots.b) refuse(Code.FailedPrecondition, "Talos is not installed");
      scene.effects.push(`upgrade ${image}`);
      const say = (value: string) => ({ progress: { response: { case: "message" as const, value } } });
      const installer = runInstaller(scene, name, pull(scene, image));
      yield say("running pre-flight checks");
      const end = await installer;
      if (end === "refuses-late") refuse(Code.FailedPrecondition, "installer is gone");
      yield say(end === 0 ? "installation complete" : "error: disk is full");
      if (end !== "no-exit-code") yield { progress: { response: { case: "exitCode" as const, value: end } } };
    },
  };
}

/** The installer runs to its end also if the client disconnects (1.13.9 and 1.14: container.go and lifecycle.go in internal/app/lifecycle). */
async function runInstaller({ clock, minor, os }: LabScene, name: string, slot: TalosSlot): Promise<TalosFaults["installer"]> {
  const { boot } = os;
  const log = (plain: string, structured: string): void => {
    logMachined(
      { boot, clock },
      minor() < 14 ? `[talos] ${plain}` : `${new Date(clock.now()).toISOString()} \u001b[34mINFO\u001b[0m ${structured}`,
    );
  };
  const disk = `/dev/${os.storage.system}`;
  log(`starting upgrade: installer_image=${name}, disk=${disk}`, `starting upgrade {"installer_image": "${name}", "disk": "${disk}"}`);
  boot.isInstalling = true;
  do await clock.sleep(100);
  while (os.faults.installerWaits && os.boot === boot);
  boot.isInstalling = false;
  const end = os.boot === boot ? os.faults.installer : "no-exit-code";
  if (end === 0) {
    os.install(slot);
    os.upgradePending = true;
    log("upgrade completed successfully: exit_code=0", 'upgrade completed {"exit_code": 0}');
  } else if (typeof end === "number") log(`upgrade failed: exit_code=${end}`, `upgrade failed {"exit_code": ${end}}`);
  else logMachined({ boot, clock }, "machined Internal [/machine.LifecycleService/Upgrade] 100ms stream rpc error: code = Internal");
  return end;
}
