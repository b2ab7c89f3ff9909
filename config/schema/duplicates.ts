import { portOf, unitOf } from "#adapters/power/drivers.ts";
import { placeOf } from "#adapters/power/mains/drivers.ts";
import { readHost } from "#adapters/url-host.ts";
import { shown } from "#adapters/values.ts";
import { isPlaceholderSerial, isPlaceholderUuid, uuidByteOrders } from "#events";
import { normaliseMac } from "./address.ts";
import { isRawMap, type Raw } from "./document.ts";
import type { MachineConfig } from "./merge.ts";
import type { ConfigFinding } from "./problem.ts";
import { macItems } from "./spellings.ts";

const most = 100;

/** A value that only one machine can have, and its path in the file. */
interface UniqueValue {
  readonly key: string;
  readonly value: string;
  readonly what: string;
  readonly path: readonly (string | number)[];
}

/**
 * Finds values that several machines share although only one can have them: a name, uuid (in any byte order), serial, MAC, Node, address,
 * sign of life, BMC, outlet or disk. Works on the text as written, so that it finds them in a file with other problems too. Stops after about a
 * hundred.
 *
 * @param merged the machines with everything that they inherit, as far as they could be read: a BMC's address may be in `defaults`
 * @param lineOf returns the line of a path, to name the first occurrence
 */
export function findDuplicates(
  machines: readonly Raw[],
  merged: readonly MachineConfig[],
  lineOf: (path: readonly (string | number)[]) => number,
): readonly ConfigFinding[] {
  const valuesOf = (index: number) => {
    const machine = machines[index];
    return isRawMap(machine) ? uniqueValues(machine, merged[index], ["machines", index]) : [];
  };
  /** The first machine with each value. */
  const first = new Map<string, number>();
  const found: ConfigFinding[] = [];
  for (const index of machines.keys()) {
    if (found.length >= most) break;
    for (const one of valuesOf(index)) {
      const earlier = first.get(one.key);
      if (earlier === undefined) first.set(one.key, index);
      else if (found.at(-1)?.path.join() !== one.path.join()) {
        const other = earlier === index ? "this machine" : nameOf(machines[earlier]);
        const same = [...valuesOf(earlier)].find(({ key }) => key === one.key);
        const message = `The same ${one.what} is given for ${other} in line ${lineOf(same?.path ?? [])}: ${shown(one.value)}`;
        found.push({ path: one.path, message, fix: "Two machines cannot share it: correct or remove one of the two" });
      }
    }
  }
  return found;
}

function* uniqueValues(
  machine: { [key: string]: Raw },
  merged: MachineConfig | undefined,
  path: readonly (string | number)[],
): Generator<UniqueValue> {
  const { name, uuid, serial, macs, node, address, talos } = machine;
  if (typeof name === "string") yield { key: `name ${name}`, value: name, what: "name", path: [...path, "name"] };
  // Lone Proxmox hosts often have the same name.
  const nodeName = merged?.hypervisor ? name : (node ?? name);
  if (typeof nodeName === "string")
    yield { key: `node ${nodeName}`, value: nodeName, what: "Node", path: [...path, node === undefined ? "name" : "node"] };
  if (typeof uuid === "string" && !isPlaceholderUuid(uuid)) {
    for (const order of uuidByteOrders(uuid)) yield { key: `uuid ${order}`, value: uuid, what: "uuid", path: [...path, "uuid"] };
  }
  if (typeof serial === "string" && !isPlaceholderSerial(serial)) {
    yield { key: `serial ${serial.trim().toLowerCase()}`, value: serial, what: "serial", path: [...path, "serial"] };
  }
  for (const [index, mac] of (Array.isArray(macs) ? macs : typeof macs === "string" ? macItems(macs) : []).entries()) {
    const found = typeof mac === "string" ? normaliseMac(mac) : undefined;
    if (found) yield { key: `mac ${found}`, value: found, what: "MAC address", path: [...path, "macs", index] };
  }
  const host = typeof address === "string" ? readHost(address.trim()) : undefined;
  if (host) yield { key: `address ${host}`, value: host, what: "address", path: [...path, "address"] };
  const { alive, bmc } = merged ?? {};
  // The other signs are made from the address.
  if (alive?.startsWith("http")) yield { key: `alive ${alive}`, value: alive, what: "liveness check", path: [...path, "alive"] };
  for (const [index, place] of (merged?.mains ?? []).map(placeOf).entries()) {
    yield {
      key: `outlet ${place}`,
      value: place,
      what: "outlet",
      path: [...path, "mains", ...(Array.isArray(machine.mains) ? [index] : [])],
    };
  }
  if (merged && bmc) {
    const value = [bmc.address, unitOf(bmc, merged)].filter(Boolean).join(" ");
    yield { key: `bmc ${value} ${portOf(bmc)}`, value, what: "BMC address", path: [...path, "bmc", "address"] };
  }
  const disk = isRawMap(talos) && isRawMap(talos.disk) ? talos.disk : {};
  for (const [key, id] of Object.entries(disk)) {
    if (typeof id === "string") yield { key: `disk ${key} ${id.trim()}`, value: id, what: "disk", path: [...path, "talos", "disk", key] };
  }
}

const nameOf = (machine: Raw) => (isRawMap(machine) && typeof machine.name === "string" ? machine.name : "another machine");
