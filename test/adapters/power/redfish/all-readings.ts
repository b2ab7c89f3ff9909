import type { createRedfishPower } from "#adapters/power/redfish/power.ts";

/** All that Lightsout reads of a machine, but the words of its log. A reading that fails is its error's code. */
export async function readingsOf(power: ReturnType<typeof createRedfishPower>) {
  const reads = {
    capabilities: () => power.capabilities(),
    state: () => power.state(),
    identity: () => power.identity(),
    lastReset: () => power.lastReset(),
    watts: () => power.powerReading(),
    activity: () => power.activity(),
    boot: async () => ({ ...(await power.bootOverride()), uri: undefined }),
    macs: async () => (await power.about()).macs,
    gpus: () => power.gpus?.(),
    hardware: () => power.hardware?.(),
    log: async () => (await power.eventLog()).map(({ message: _, ...entry }) => entry),
  };
  const readings: Record<string, unknown> = {};
  for (const [name, read] of Object.entries(reads)) readings[name] = await read()?.catch((error) => error.code);
  return readings;
}
