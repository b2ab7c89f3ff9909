// Gives a machine of the lab real iPXE. QEMU boots a kernel that prints its command line, and the simulated Talos starts with that line.
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { Host } from "#test/lab/host.ts";
import type { Rack } from "#test/lab/rack.ts";
import { plainSchematic } from "#test/lab/talos-api.ts";
import { bootDisk, tinyKernel } from "#test/peers/ipxe-images.ts";
import { start } from "#test/rack/programs.ts";

export const talosVersion = "v1.13.9";
export const imagePort = 8081;

/** Serves the images for QEMU, and returns a list that gets the console output of each network boot. */
export function useRealIpxe(rack: Rack, machine: string): readonly string[] {
  const consoles: string[] = [];
  const labImages = `${rack.assets.url}/image/${plainSchematic}/${talosVersion}`;
  const handOver = (): string => {
    const args = /initrd=\S+ .*talos\.config=[\w:/.-]+/.exec(consoles.at(-1) ?? "")?.[0];
    return args ? `#!ipxe\nkernel ${labImages}/kernel-amd64 ${args}\ninitrd ${labImages}/initramfs-amd64.xz\nboot` : "#!ipxe\nexit";
  };
  createServer(async ({ url = "" }, response) => {
    if (url === "/boot.ipxe") return response.end(handOver());
    if (url.endsWith("/kernel-amd64")) return response.end(tinyKernel());
    if (url.endsWith("/initramfs-amd64.xz")) return response.end(Buffer.alloc(16_000_000));
    const other = await fetch(`${rack.assets.url}${url}`);
    return response.writeHead(other.status).end(await other.text());
  }).listen(imagePort, "127.0.0.1");
  rack.bootFrom(`http://127.0.0.1:${imagePort}`);

  const host = rack.host(machine);
  const { storage } = rack.talos(machine).os;
  const { loader } = host;
  host.loader = async (how, override, signal) => {
    const isFromNetwork = how === "firmware" && (override.target === "pxe" || !storage.slots[storage.next]);
    if (isFromNetwork) consoles.push(await bootQemu(host, `console-${consoles.length + 1}.log`));
    return (await loader?.(how, override, signal)) ?? false;
  };
  return consoles;
}

async function bootQemu({ identity, macs }: Host, file: string): Promise<string> {
  writeFileSync("disk.img", bootDisk());
  const qemu = start("qemu", "sh", [
    // The exit port ends QEMU with a code that is not zero.
    ...["-c", 'qemu-system-x86_64 "$@" || true', "sh", "-device", "isa-debug-exit"],
    ...["-machine", "pc,graphics=off,accel=tcg", "-m", "128", "-nodefaults", "-display", "none", "-no-reboot"],
    ...["-uuid", identity.uuid, "-smbios", `type=1,serial=${identity.serial}`, "-serial", `file:${file}`],
    ...["-netdev", "tap,id=n0,ifname=tap0,script=no,downscript=no", "-device", `virtio-net-pci,netdev=n0,mac=${macs[0]},bootindex=1`],
    ...["-drive", "file=disk.img,format=raw,if=none,id=d0", "-device", "ide-hd,drive=d0,bootindex=2"],
  ]);
  await once(qemu, "exit");
  return readFileSync(file, "latin1");
}
