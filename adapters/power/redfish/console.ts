import { DeviceError, shellWord, UnsupportedError } from "#events";
import { hostOf } from "../../url-host.ts";
import { at, link, numeric, text, texts } from "../fields.ts";
import type { Power } from "../port.ts";
import { optional } from "./optional.ts";
import type { createSession, RedfishOptions } from "./session.ts";

/**
 * Redfish carries no console; it says over which other protocols the BMC has one (DSP2046, `SerialConsole` of a system or a manager). This
 * opens it over IPMI with the same login. Otherwise the error says how a person can reach it.
 */
export function createConsole(
  options: RedfishOptions,
  session: ReturnType<typeof createSession>,
): Required<Pick<Power, "openConsole" | "close">> {
  const { address, machine, overIpmi, user } = options;
  const { reads } = session;
  /** Kept, so that a login that IPMI has rejected is not tried again. */
  const byPort = new Map<number, Power>();
  return {
    async openConsole(listener, how) {
      const { service, system } = await session.system(reads, how.signal);
      if (service.quirks.frontPanel) {
        const hint = "Use the remote screen in its web interface";
        throw new UnsupportedError(machine, "console", `${service.quirks.vendor} offers no serial console over Redfish`, { hint });
      }
      const read = optional(reads, how.signal).one;
      const manager = await read(service.manager);
      const protocols = await read(link(manager, "NetworkProtocol"));
      const portOf = (protocol: "IPMI" | "SSH", usual: number): number | undefined => {
        const byManager =
          at(manager, "SerialConsole", "ServiceEnabled") !== false &&
          texts(manager, "SerialConsole", "ConnectTypesSupported").includes(protocol);
        const isOffered = (at(system, "SerialConsole", protocol, "ServiceEnabled") ?? byManager) === true;
        if (!isOffered || at(protocols, protocol, "ProtocolEnabled") === false) return undefined;
        return numeric(system, "SerialConsole", protocol, "Port") || numeric(protocols, protocol, "Port") || usual;
      };

      const [ipmi, ssh] = [portOf("IPMI", 623), portOf("SSH", 22)];
      const command = text(system, "SerialConsole", "SSH", "ConsoleEntryCommand");
      const bySsh = `ssh ${ssh === 22 ? "" : `-p ${ssh} `}${shellWord(`${user}@${hostOf(`https://${address}`)}`, "last")}${command ? `, and there: ${command}` : ""}`;
      const hint = `Turn on IPMI over LAN and Serial over LAN at the BMC, or use ${ssh === undefined ? "its web page" : bySsh}`;
      if (ipmi === undefined || !overIpmi) throw new UnsupportedError(machine, "console", "its BMC does not offer it over IPMI", { hint });
      try {
        const power = byPort.get(ipmi) ?? overIpmi(ipmi);
        byPort.set(ipmi, power);
        if (!power.openConsole) throw new UnsupportedError(machine, "console", "not available over IPMI");
        return await power.openConsole(listener, how);
      } catch (error) {
        if (error instanceof DeviceError && ["LO_BMC_BUSY", "LO_BMC_IDENTITY"].includes(error.code)) throw error;
        const why = (error as Error).message.replace(`${machine}: `, "");
        throw new UnsupportedError(machine, "console", `over IPMI: ${why}`, { hint, cause: error });
      }
    },
    close: async () => void (await Promise.all([...byPort.values()].map((power) => power.close()))),
  };
}
