// `npm run test:two-hosts`: plays story.ts in namespaces of its own.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { missing, peer } from "#test/peers/peer.ts";

process.env.PEERS_REQUIRED = "1";
peer("keepalived");
peer("curl");
peer("dnsmasq", "dnsmasq-base");
peer("tc", "iproute2");
peer("qemu-system-x86_64", "qemu-system-x86");
if (!process.env.NATS_SERVER_NEW) missing("nats-server 2.10.20 or newer", "Name the program in NATS_SERVER_NEW");
if (process.getuid?.() !== 0) throw new Error('The story needs root for its own network: sudo -E env "PATH=$PATH" npm run test:two-hosts');

const folder = mkdtempSync(join(tmpdir(), "lightsout-two-hosts-"));
console.log(`The logs are in ${folder}. They are removed if the story passes, unless you add --keep.`);
// The network has no way out, and the kernel ends all its processes together with this one.
const isolated = ["--pdeathsig", "KILL", "unshare", "--net", "--pid", "--mount-proc", "--kill-child"];
const story = [process.execPath, join(import.meta.dirname, "story.ts")];
const { status } = spawnSync("setpriv", [...isolated, ...story], { cwd: folder, stdio: "inherit" });
if (status === 0 && !process.argv.includes("--keep")) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
process.exitCode = status ?? 1;
