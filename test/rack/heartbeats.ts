import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { gateway } from "./control-plane.ts";

export const heartbeatPort = 7000;

/** The time in which one container really ran, in milliseconds of the wall clock. Kubernetes cannot know that for a lost Node. */
export interface Lifetime {
  readonly app: string;
  readonly worker: string;
  /** The lines that it has sent. Each begins with the app and the worker. */
  readonly lines: string[];
  readonly from: number;
  until: number;
}

/** The fields of a container that sends a heartbeat every second. */
export const heartbeatContainer = (app: string): object => ({
  env: [{ name: "WORKER", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
  command: ["sh", "-c", `trap 'exit 0' TERM; while echo ${app} $WORKER; do sleep 1; done | busybox nc ${gateway} ${heartbeatPort} & wait`],
});

/** Listens for heartbeats. The returned list grows, oldest first. */
export function recordHeartbeats(address = gateway): readonly Lifetime[] {
  const lifetimes: Lifetime[] = [];
  createServer((socket) => {
    let lifetime: Lifetime | undefined;
    const lines = createInterface(socket).on("error", () => {});
    lines.on("line", (line) => {
      const [app = "", worker = ""] = line.split(" ");
      if (!lifetime) {
        lifetime = { app, worker, lines: [], from: Date.now(), until: 0 };
        lifetimes.push(lifetime);
      }
      lifetime.lines.push(line);
      lifetime.until = Date.now();
    });
  }).listen(heartbeatPort, address);
  return lifetimes;
}

/** Whether two containers of a workload ran at the same time. */
export function hasRunTwice(lifetimes: readonly Lifetime[], app: string): boolean {
  const own = lifetimes.filter((lifetime) => lifetime.app === app);
  return own.some((earlier, index) => earlier.until > (own[index + 1]?.from ?? Number.POSITIVE_INFINITY));
}
