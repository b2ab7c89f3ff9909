import { EventEmitter, once } from "node:events";
import type { Clock } from "#events";

/** The kernel's log of a simulated machine, as Talos's `Dmesg` shows it. */
export interface KernelLog {
  /** How many lines the kernel keeps. Older ones are lost, also to a slow reader. */
  size: number;
  /** How far the machine's clock is ahead. */
  skewMs: number;
  /** @param facility `user` for what a program writes to /dev/kmsg */
  write(message: string, facility?: "kern" | "user"): void;
  /** A new kernel starts with an empty log. */
  clear(): void;
  /** What Talos has written to disk: here the previous boot and this one. */
  file(path: string): string | undefined;
  /** Like Talos, works the times out anew for each reader, from an uptime in whole seconds. */
  read(options: { follow: boolean; tail: boolean }, signal: AbortSignal): AsyncIterable<string>;
}

export function createKernelLog(clock: Clock): KernelLog {
  const written = new EventEmitter().setMaxListeners(0);
  const lines: { readonly facility: string; readonly micros: number; readonly message: string }[] = [];
  let dropped = 0;
  let bootedAt = clock.mono();
  let previousBoot = "";
  const onDisk = (): string => {
    const time = (micros: number): string => new Date(clock.now() + log.skewMs - clock.mono() + bootedAt + micros / 1000).toISOString();
    const rest = lines.map(({ facility, message, micros }) => `${facility}: warning: [${time(micros)}]: ${message}\n`);
    return `kern:  notice: [${time(0)}]: Linux version 6.18.1-talos\n${rest.join("")}`;
  };
  const log: KernelLog = {
    size: 2000,
    skewMs: 0,
    write(message, facility = "kern") {
      const micros = Math.max(Math.round((clock.mono() - bootedAt) * 1000), (lines.at(-1)?.micros ?? 0) + 7);
      lines.push({ facility, micros, message });
      dropped += lines.splice(0, Math.max(0, lines.length - log.size)).length;
      written.emit("line");
    },
    file: (path) => (path === "/var/log/kernel.log" ? previousBoot + onDisk() : undefined),
    clear() {
      previousBoot = onDisk();
      dropped += lines.splice(0).length;
      bootedAt = clock.mono();
    },
    async *read({ follow, tail }, signal) {
      const bootMicros = Math.round(clock.now() + log.skewMs - Math.floor((clock.mono() - bootedAt) / 1000) * 1000) * 1000;
      for (let next = tail ? dropped + lines.length : 0; ; ) {
        next = Math.max(next, dropped);
        const line = lines[next - dropped];
        if (line) {
          next += 1;
          const micros = bootMicros + line.micros;
          const time = new Date(micros / 1000).toISOString().replace("Z", `${String(micros % 1000).padStart(3, "0")}137Z`);
          yield `${line.facility}: warning: [${time}]: ${line.message}`;
        } else if (follow) await once(written, "line", { signal });
        else return;
      }
    },
  };
  return log;
}
