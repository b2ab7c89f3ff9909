export type { CipherSuite } from "./algorithms.ts";
export { createIpmiPower, type IpmiPowerOptions } from "./power.ts";
export { type IpmiOffer, probeIpmi } from "./probe.ts";
export { createIpmiTransport, type IpmiTransport } from "./transport.ts";
