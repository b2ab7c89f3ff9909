import { Code, ConnectError } from "@connectrpc/connect";
import { excerpt, type Permit, UnsupportedError } from "#events";
import type { UpgradeOptions, UpgradeReceipt } from "../port.ts";
import { sent } from "./acts.ts";
import { type Admitted, type Client, onlyMessage } from "./client.ts";
import { LifecycleService } from "./gen/image_pb.ts";
import { MachineService, UpgradeRequest_RebootMode } from "./gen/machine_pb.ts";
import { storeOf } from "./pull.ts";
import { readVersion, since } from "./versions.ts";

/** Number of lines that are kept of the installer's output. */
const lastLines = 20;

/** Installs with the lifecycle service from 1.13 on, and with the machine service before. */
export async function upgrade(
  client: Client,
  permit: Permit,
  image: string,
  options: UpgradeOptions,
  timeoutMs: number,
): Promise<UpgradeReceipt> {
  const act = client.admit(permit, "upgrade");
  const { tag } = await readVersion(act.ask, client.machine, act.signal);
  if (!since(tag, 13)) return await legacyUpgrade(act, image, options, timeoutMs);
  if (options.reboot || options.stage) {
    throw new UnsupportedError(
      client.machine,
      "upgrade with reboot or stage",
      `since Talos 1.13 an upgrade only installs, and the machine runs ${tag}`,
    );
  }
  return await install(act, image, timeoutMs);
}

/** Only exit code 0 is a success: the call itself succeeds even if the installer failed. */
async function install(act: Admitted, image: string, timeoutMs: number): Promise<UpgradeReceipt> {
  return await act.send(LifecycleService, { operation: "upgrade", timeoutMs }, async (calls, options) => {
    const log: string[] = [];
    let exit: number | undefined;
    const lastOutput = () => (log.length > 0 ? `; its last output: ${log.slice(-3).join(" / ")}` : "");
    try {
      for await (const { progress } of calls.upgrade({ containerd: storeOf("system"), source: { imageName: image } }, options)) {
        if (progress?.response.case === "message" && log.push(excerpt(progress.response.value, 300)) > lastLines) log.shift();
        if (progress?.response.case === "exitCode") exit = progress.response.value;
      }
    } catch (error) {
      // If the installer has already logged something, the installation had started, even if the error looks like a refusal.
      if (error instanceof ConnectError && error.metadata.has("grpc-status") && log.length > 0)
        throw answeredAs(Code.Unknown, `${error.rawMessage}${lastOutput()}`);
      throw error;
    }
    if (exit === undefined) throw answeredAs(Code.Unknown, `the installer ended without an exit code${lastOutput()}`);
    if (exit !== 0) throw answeredAs(Code.Unknown, `the installer failed with exit code ${exit}${lastOutput()}`);
    return { ...sent("the installer ended with exit code 0"), api: "lifecycle", reboots: false, log };
  });
}

const answeredAs = (code: Code, message: string) => new ConnectError(message, code, new Headers({ "grpc-status": String(code) }));

/** The machine pulls the image and checks etcd before it acknowledges, which takes minutes. Then it drains and reboots by itself. */
async function legacyUpgrade(act: Admitted, image: string, options: UpgradeOptions, timeoutMs: number): Promise<UpgradeReceipt> {
  const { force = false, reboot = "default", stage = false } = options;
  const rebootMode = reboot === "power-cycle" ? UpgradeRequest_RebootMode.POWERCYCLE : UpgradeRequest_RebootMode.DEFAULT;
  // `preserve` stays false: it would skip the machine's own etcd checks, and an upgrade wipes nothing anyway.
  const request = { image, stage, rebootMode, preserve: false, force };
  return await act.send(MachineService, { operation: "upgrade", timeoutMs }, async (calls, callOptions) => {
    const { ack, actorId } = onlyMessage(await calls.upgrade(request, callOptions));
    return { ...sent(ack || "upgrade acknowledged", actorId), api: "legacy", reboots: true, log: [] };
  });
}
