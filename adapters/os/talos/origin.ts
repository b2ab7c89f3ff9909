import { parseAllDocuments } from "yaml";
import { present } from "#events";
import type { TalosOrigin } from "../port.ts";
import { type Ask, type Client, onlyMessage } from "./client.ts";
import { readConfiguration } from "./config.ts";
import { readFactory } from "./facts.ts";
import { answerOf } from "./failures.ts";
import { MachineService } from "./gen/machine_pb.ts";
import { getResource } from "./resources.ts";
import { flag, text } from "./spec.ts";

/** Reads where the running system comes from, and how it was started. */
export async function readOrigin(client: Client, signal: AbortSignal | undefined): Promise<TalosOrigin> {
  const { ask } = client;
  const [version, secureBoot, factory, configuration] = await Promise.all([
    ask(MachineService, { operation: "platform", signal }, async (calls, options) => onlyMessage(await calls.version({}, options))),
    readSecureBoot(ask, signal),
    readFactory(ask, signal),
    readConfiguration(client, signal),
  ]);
  return present({ platform: text(version.platform?.name), secureBoot, factory, installer: installerIn(configuration) });
}

/** Talos creates the resource once machined has started, and knows it since 1.5. */
async function readSecureBoot(ask: Ask, signal: AbortSignal | undefined): Promise<boolean | undefined> {
  const kind = { namespace: "runtime", type: "SecurityStates.talos.dev", id: "securitystate" };
  try {
    const spec = await getResource(ask, kind, { operation: "Secure Boot", signal });
    return spec && flag(spec.secureBoot);
  } catch (error) {
    if (answerOf(error)?.message.endsWith("is not supported")) return undefined;
    throw error;
  }
}

function installerIn(configuration: string): string | undefined {
  const images = parseAllDocuments(configuration, { logLevel: "silent" }).map((document) =>
    text(document.getIn(document.get("kind") === "UnattendedInstallConfig" ? ["installer", "image"] : ["machine", "install", "image"])),
  );
  // The name is journaled and shown, so nothing else of the configuration may pass for one.
  return images.find((image) => image !== undefined && /^[\w.:@/-]{1,400}$/.test(image));
}
