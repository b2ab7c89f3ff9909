// The first process of a host: `host-init.ts <name> <ports of the lab...>`. It starts what the guide installs.
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { run, start, until } from "#test/rack/programs.ts";
import { addresses, forward, type HostName, ip, startDnsmasq, startNats } from "./network.ts";

const [name = "", ...ports] = process.argv.slice(2);
const main = fileURLToPath(import.meta.resolve("#config/main.ts"));
const lightsout = (...args: string[]): Promise<string> => run(process.execPath, [main, ...args]);

await until("the cable is plugged in", () => ip("link show eth1"));
await ip("link set lo up");
await ip("link set eth1 up");
await ip(`addr add ${addresses[name as HostName]}/24 dev eth1`);
await ip(`route add default via ${addresses["host-c"]}`);
writeFileSync("/proc/sys/kernel/hostname", name);
writeFileSync("/proc/sys/net/ipv4/ip_nonlocal_bind", "1");
for (const port of ports) forward("127.0.0.1", Number(port), addresses["host-c"]);

startNats();
writeFileSync("keepalived.conf", await lightsout("file", "keepalived.conf"));
for (const file of ["keepalived.pid", "vrrp.pid"]) rmSync(file, { force: true });
const files = ["-f", resolve("keepalived.conf"), "-p", resolve("keepalived.pid"), "-r", resolve("vrrp.pid")];
start("keepalived", "keepalived", ["--dont-fork", "--log-console", "--no-syslog", "--vrrp", ...files]);

/** Restarts `serve` as systemd does. */
async function supervise(): Promise<never> {
  for (;;) {
    await once(start("lightsout", process.execPath, [main, "serve"]), "exit");
    await pause(5000);
  }
}
void supervise();
await until(`Lightsout is ready on ${name}`, async () => (await fetch("http://127.0.0.1:7480/readyz")).ok);
writeFileSync("dnsmasq.conf", await lightsout("dnsmasq"));
startDnsmasq(["--conf-file=dnsmasq.conf"]);
