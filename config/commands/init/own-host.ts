import { Failure } from "#adapters/cli/mod.ts";
import { memoize } from "#events";
import { type Setup, withinMs } from "./device.ts";
import { type Answer, probe } from "./probe.ts";
import { requireTrust } from "./trust.ts";

/**
 * Returns a function that finds another host of the cluster of `device`. Each VM gets its own host's address, because a shared address
 * fails for all VMs. If that host does not answer or is not trusted, the function returns `device`.
 */
export function createHostFinder(setup: Setup, device: Answer): (address: string) => Promise<Answer> {
  const keepDevice = (why: string): Answer => {
    setup.asked.say(`  ${why}. Its VMs get the address ${device.address}`);
    return device;
  };
  return memoize(async (address: string) => {
    const [host] = await probe(address, { kinds: [device.kind], port: device.port, signal: AbortSignal.timeout(withinMs) });
    if (!host) return keepDevice(`The host at ${address} does not answer`);
    setup.asked.say(`  Another host of this cluster is at ${address}, with the certificate sha256 ${host.certificate?.fingerprint}`);
    try {
      await requireTrust(setup, { device: host, isAccepted: true });
      return host;
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      return keepDevice(error.message);
    }
  });
}
