import type { ChildProcess } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { kill } from "#test/peers/child.ts";
import { run, say, start, until } from "#test/rack/programs.ts";
import { addresses, type HostName, ip, virtualIp } from "./network.ts";

/** A host with Lightsout, NATS, keepalived and dnsmasq. Its files are in the folder of its name. */
export interface Host {
  readonly name: HostName;
  /** Resolves when all its programs serve. */
  boot(): Promise<void>;
  /** Cuts its power: no program gets to close a connection or to hand over the address. */
  die(): Promise<void>;
  hasVirtualIp(): Promise<boolean>;
  /** Calls its API, with POST if there is a body. */
  call<Answer>(path: string, body?: object): Promise<Answer>;
  log(): string;
}

export function createHost(name: HostName, labPorts: readonly number[]): Host {
  let init: ChildProcess | undefined;
  const inside = (...command: string[]): Promise<string> => run("nsenter", ["--net", `--target=${init?.pid}`, ...command]);
  const mac = `02:00:00:00:20:0${addresses[name].at(-1)}`;
  return {
    name,
    async boot() {
      const program = [process.execPath, join(import.meta.dirname, "host-init.ts"), name, ...labPorts.map(String)];
      init = start(name, "unshare", ["--net", "--uts", "--pid", "--mount-proc", "--kill-child", ...program], name);
      await until(`${name} has its own network`, () => readlinkSync(`/proc/${init?.pid}/ns/net`) !== readlinkSync("/proc/self/ns/net"));
      await ip(`link add name ${name} type veth peer name eth1 address ${mac} netns ${init.pid}`);
      await ip(`link set ${name} master br0 up`);
      await until(`dnsmasq, the last program of ${name}, listens`, async () => (await inside("ss", "-lnu")).includes(":4011"), 5);
      say(`${name} is up`);
    },
    async die() {
      await ip(`link del ${name}`);
      await kill(init);
      say(`${name} has died`);
    },
    hasVirtualIp: async () => (await inside("ip", "addr")).includes(`${virtualIp}/`),
    async call(path, body) {
      const data = body ? ["--json", JSON.stringify(body)] : [];
      return JSON.parse(await inside("curl", "-sS", "--fail-with-body", "-m", "30", ...data, `http://127.0.0.1:7480${path}`));
    },
    log: () => readFileSync(join(name, "lightsout.log"), "utf8"),
  };
}
