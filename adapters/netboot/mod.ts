export { createArms } from "./arms.ts";
export { createAssets } from "./assets.ts";
export { createClientCheck } from "./clients.ts";
export { createDnsmasqConfig, type DnsmasqOptions } from "./dnsmasq.ts";
export { type BootServer, createNetboot, type NetbootNotice, type NetbootOptions } from "./netboot.ts";
export { type BootDeclaration, createPreparation, imageOf } from "./prepare.ts";
export { createProfile } from "./profile.ts";
export { createUnknownMachines, type UnknownMachines } from "./unknown.ts";
export { armsController, publishBootRefused, type RefusedBoot } from "./watcher.ts";
