import type { Recording } from "./redfish-replay.ts";

/** Small BMCs of our own making, in the form of a recording. Each has the shape of a real product, and none of its values. */

type Body = Record<string, unknown>;

export const ref = (path: string): Body => ({ "@odata.id": `/redfish/v1/${path}` });
export const listing = (...paths: readonly string[]): Body => ({ Members: paths.map(ref) });
export const sampleUuid = "7d3f1a52-6b0e-4c19-9a47-52e8c1d0b6a4";

/** A system that can be reset, at `Systems/<id>`. */
export const systemAt = (id: string, more: Body = {}): Body => ({
  Id: id,
  PowerState: "On",
  Boot: { BootSourceOverrideEnabled: "Disabled", BootSourceOverrideTarget: "None" },
  Actions: { "#ComputerSystem.Reset": { target: `/redfish/v1/Systems/${id}/Actions/ComputerSystem.Reset` } },
  ...more,
});

/** The resources of the logs of `owner`, each with its entries. The owner must link to `<owner>/LogServices`. */
export function logsOf(owner: string, logs: Readonly<Record<string, readonly Body[]>>): Record<string, Body> {
  const pathOf = (id: string): string => `${owner}/LogServices/${id}`;
  return Object.fromEntries([
    [`${owner}/LogServices`, listing(...Object.keys(logs).map(pathOf))],
    ...Object.entries(logs).flatMap(([id, Members]) => [
      [pathOf(id), { Entries: ref(`${pathOf(id)}/Entries`) }],
      [`${pathOf(id)}/Entries`, { Members }],
    ]),
  ]);
}

/**
 * An ordinary BMC with one system, one manager and one chassis.
 *
 * @param system further properties of the system
 * @param more further resources, or replacements, by their path below the root
 */
export function sample(system: Body = {}, more: Readonly<Record<string, Body>> = {}): Recording {
  const below: Record<string, Body> = {
    Systems: listing("Systems/1"),
    "Systems/1": systemAt("1", {
      UUID: sampleUuid,
      SerialNumber: "SAMPLE0001",
      Links: { Chassis: [ref("Chassis/1")], ManagedBy: [ref("Managers/1")] },
      ...system,
    }),
    Managers: listing("Managers/1"),
    "Managers/1": { FirmwareVersion: "1.0", LogServices: ref("Managers/1/LogServices") },
    Chassis: listing("Chassis/1"),
    "Chassis/1": { ChassisType: "RackMount" },
    ...more,
  };
  const root = {
    RedfishVersion: "1.11.0",
    Systems: ref("Systems"),
    Managers: ref("Managers"),
    Chassis: ref("Chassis"),
    Links: { Sessions: ref("SessionService/Sessions") },
  };
  return {
    resources: { "/redfish/v1": root, ...Object.fromEntries(Object.entries(below).map(([path, body]) => [`/redfish/v1/${path}`, body])) },
  };
}

const changed = (Id: string, node: string, state: string): Body => ({
  Id,
  Created: `2026-03-01T10:0${Id}:00Z`,
  Message: `The power state of resource /redfish/v1/Systems/${node} has changed to type ${state}.`,
});

export const samples = {
  /** The serial of the board, and the service tag in SKU. */
  "service-tag": sample({ Manufacturer: "Dell Inc.", SerialNumber: "CNBOARD0000001", SKU: "TAG0001" }),
  /** A BMC that never reports more than the end of POST, and lists its USB link among the network cards. */
  "rests-after-post": sample(
    { BootProgress: { LastState: "SystemHardwareInitializationComplete" }, EthernetInterfaces: ref("Cards") },
    {
      Cards: listing("Cards/1", "Cards/2"),
      "Cards/1": { MACAddress: "02:00:00:00:00:01", Links: { HostInterface: ref("Managers/1/HostInterfaces/1") } },
      "Cards/2": { MACAddress: "3C:EC:EF:00:00:02" },
    },
  ),
  /** A board with GPUs as a second system, and the meter in a chassis that the host does not link to. */
  "gpu-board": sample(
    {},
    {
      Systems: listing("Systems/GPUs", "Systems/1"),
      "Systems/GPUs": { Id: "GPUs", PowerState: "On", SerialNumber: "GPUS0001" },
      Chassis: listing("Chassis/1", "Chassis/GPU_0", "Chassis/Shelf"),
      "Chassis/1": { ChassisType: "Component" },
      "Chassis/GPU_0": { ChassisType: "Module", EnvironmentMetrics: ref("OfGpu"), Links: { ComputerSystems: [ref("Systems/1")] } },
      "Chassis/Shelf": { ChassisType: "Shelf", EnvironmentMetrics: ref("OfShelf"), Links: { ComputerSystems: [ref("Systems/1")] } },
      OfGpu: { PowerWatts: { Reading: 230 } },
      OfShelf: { PowerWatts: { DataSourceUri: "/redfish/v1/Total" } },
      Total: { Reading: 1100 },
    },
  ),
  /** Two nodes without links and uuids, which share a serial and a log. */
  blade: sample(
    {},
    {
      Systems: listing("Systems/Node0", "Systems/Node1"),
      "Systems/Node0": systemAt("Node0", { SerialNumber: "BLADE0001" }),
      "Systems/Node1": systemAt("Node1", { SerialNumber: "BLADE0001" }),
      Managers: listing("Managers/Fans", "Managers/1"),
      "Managers/Fans": { ManagerType: "AuxiliaryController" },
      "Managers/1": {
        LogServices: ref("Managers/1/LogServices"),
        Links: { ManagerForServers: [ref("Systems/Node0"), ref("Systems/Node1")] },
      },
      ...logsOf("Managers/1", { SEL: [], EventLog: [changed("1", "Node0", "On"), changed("2", "Node1", "Off")] }),
    },
  ),
} satisfies Record<string, Recording>;
