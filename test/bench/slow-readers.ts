import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { fill } from "#test/adapters/netboot/rig.ts";

const count = 500;
const path = "s/v1/initramfs-amd64.xz";
const MiB = 1024 * 1024;

/** What 500 clients cost that ask the boot server for an initramfs and read nothing of it, beside the same from a bare node:http server. */
export async function slowReaders(): Promise<Record<string, number>> {
  const folder = await mkdtemp(join(tmpdir(), "bench-slow-readers-"));
  try {
    await fill(folder, { [path]: Buffer.alloc(64 * MiB, 1) });
    const ours = await grown("ours", folder);
    const raw = await grown("raw", folder);
    return { memory: Math.round((ours / raw) * 100) / 100 };
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** By how many bytes the server's memory grows. */
async function grown(who: "ours" | "raw", folder: string): Promise<number> {
  const server = spawn(process.execPath, [fileURLToPath(new URL("slow-readers-server.ts", import.meta.url)), who, folder, path], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const sockets: Socket[] = [];
  try {
    const lines = createInterface(server.stdout);
    const said = async () => String((await once(lines, "line"))[0]);
    const url = new URL(await said());
    const memory = async () => {
      const answer = said();
      server.kill("SIGUSR2");
      return Number(await answer);
    };
    const before = await memory();
    for (let at = 0; at < count; at += 1) {
      const socket = connect(Number(url.port), url.hostname).on("error", () => undefined);
      socket.pause();
      socket.write(`GET /assets/${path} HTTP/1.1\r\nHost: ${url.host}\r\n\r\n`);
      sockets.push(socket);
    }
    const after = await settled(memory);
    process.stdout.write(`${who}: ${Math.round(before / MiB)} → ${Math.round(after / MiB)} MiB with ${count} clients that read nothing\n`);
    return after - before;
  } finally {
    for (const socket of sockets) socket.destroy();
    server.kill();
  }
}

/** Waits until the memory stops growing. */
async function settled(read: () => Promise<number>): Promise<number> {
  for (let last = await read(); ; ) {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    const now = await read();
    if (now <= last * 1.01) return now;
    last = now;
  }
}
