import type { Host } from "./host.ts";
import { partNames } from "./host-faults.ts";

type Document = Record<string, unknown>;

const ref = (path: string) => ({ "@odata.id": path });

/** The `Status` of a part, or that of the resource above several. */
function statusOf(host: Host, names: readonly string[]): Document {
  const all = names.map((name) => host.faults.parts.get(name));
  const health = all.includes("failed") ? "Critical" : all.includes("degraded") ? "Warning" : "OK";
  return { State: "Enabled", Health: health, HealthRollup: health };
}

/**
 * The supplies, fans, memory and drives of a host, with the keys that link to them from its system, its chassis and that chassis' `Power`.
 *
 * @param subsystems whether the BMC has PowerSubsystem and ThermalSubsystem instead of Power and Thermal
 */
export function partDocuments(
  host: Host,
  at: Readonly<Record<"system" | "chassis", (...parts: string[]) => string>>,
  subsystems: boolean,
): { documents: Map<string, Document>; system: Document; chassis: Document; power: Document } {
  const documents = new Map<string, Document>();
  const put = (path: string, body: Document) => {
    documents.set(path, { "@odata.id": path, ...body });
    return ref(path);
  };
  const part = (name: string): Document => ({ Id: name, Name: name, Status: statusOf(host, [name]) });
  const each = (names: readonly string[], path: (...parts: string[]) => string) => names.map((name) => put(path(name), part(name)));
  const collection = (names: readonly string[], path: (...parts: string[]) => string) => put(path(), { Members: each(names, path) });
  const subsystem = (name: string, key: string, names: readonly string[]) =>
    put(at.chassis(name), { Status: statusOf(host, names), [key]: collection(names, (...more) => at.chassis(name, key, ...more)) });

  const { drive, fan, memory, supply } = partNames;
  const drives = drive.map((name, index) => {
    const disk = host.drives?.[index];
    const about = disk && { SerialNumber: disk.serial, Model: disk.model ?? null, CapacityBytes: disk.size };
    return put(at.system("Storage", "1", "Drives", name), { ...part(name), ...about });
  });
  const storage = put(at.system("Storage", "1"), { Id: "1", Name: "Storage", Status: statusOf(host, drive), Drives: drives });
  return {
    documents,
    system: {
      BiosVersion: host.bios,
      Status: statusOf(host, Object.values(partNames).flat()),
      MemorySummary: { Status: statusOf(host, memory) },
      Memory: collection(memory, (...more) => at.system("Memory", ...more)),
      Storage: put(at.system("Storage"), { Members: [storage] }),
    },
    chassis: subsystems
      ? {
          PowerSubsystem: subsystem("PowerSubsystem", "PowerSupplies", supply),
          ThermalSubsystem: subsystem("ThermalSubsystem", "Fans", fan),
        }
      : { Thermal: put(at.chassis("Thermal"), { Fans: fan.map(part) }) },
    power: { PowerSupplies: supply.map(part) },
  };
}
