import { createServer, type Socket } from "node:net";

/** Carries a worker's console from QEMU's socket to ipmi_sim's port. Like a real BMC's serial line, it outlasts a power cycle. */
export function startSerialLine(socketPath: string, bmcPort: number): void {
  let bmc: Socket | undefined;
  createServer((socket) => {
    bmc = socket.on("error", () => {}).resume();
  }).listen(bmcPort, "127.0.0.1");
  createServer((qemu) => qemu.on("error", () => {}).on("data", (bytes) => bmc?.write(bytes))).listen(socketPath);
}
