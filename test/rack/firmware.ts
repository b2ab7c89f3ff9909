import { createServer } from "node:net";
import { createInterface } from "node:readline";

/** SeaBIOS answers a warm reset with a second reset, which belongs to the same boot. */
const sameBootMs = 5000;

/** The emulated firmware of a worker. */
export interface Firmware {
  /** How long each boot from now on stays in POST. */
  postSeconds: number;
}

/**
 * Emulates a server's POST: pauses QEMU after each power-on and reset, and calls `onPost`.
 * QEMU must start paused, and connect its QMP monitor to `socketPath`.
 */
export function startFirmware(socketPath: string, onPost: () => void): Firmware {
  const firmware: Firmware = { postSeconds: 0 };
  createServer((qemu) => {
    const send = (command: string): void => void qemu.write(`${JSON.stringify({ execute: command })}\n`);
    let postEndsAt = 0;
    const post = (): void => {
      const postMs = firmware.postSeconds * 1000;
      postEndsAt = performance.now() + postMs;
      send("stop");
      setTimeout(send, postMs, "cont");
      onPost();
    };
    const lines = createInterface(qemu).on("line", (line) => {
      if (JSON.parse(line).event === "RESET" && performance.now() > postEndsAt + sameBootMs) post();
    });
    // A power cut resets the connection.
    for (const stream of [qemu, lines]) stream.on("error", () => {});
    send("qmp_capabilities");
    post();
  }).listen(socketPath);
  return firmware;
}
