import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";
import { createCli } from "#adapters/cli/mod.ts";
import type { Host } from "#config/commands/service/host.ts";
import { installService } from "#config/commands/service/install.ts";
import { systemClock } from "#events";

/**
 * A host below a temporary folder, whose programs are stand-ins, with a site in `/site`. test/peers/systemd.test.ts and
 * test/deploy/package.test.ts use the real systemd.
 */
export function createHost(more: Partial<Host> = {}) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "lightsout-service-")));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const at = (path: string) => join(root, path);
  const write = (path: string, text = "", mode = 0o644) => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text, { mode });
  };
  const systemd = { version: 252, hasUser: false, isEnabled: false, startedAt: 0, crashes: false, hangs: false, fails: "" };
  const commands: string[] = [];
  let slept = 0;
  const monotonicMs = () => Date.now() + slept;
  const sleep = async (ms: number) => {
    slept += ms;
  };

  function answer(command: string, last: string): string | undefined {
    if (command === "systemctl --version") return `systemd ${systemd.version} (${systemd.version}.1)`;
    if (command === "getent passwd sam") return `sam:x:1000:1000::${at("/home/sam")}:/bin/sh`;
    if (command.startsWith("getent")) return systemd.hasUser ? "lightsout:x:999:998" : undefined;
    if (command.startsWith("journalctl")) return "the port is taken";
    if (command.startsWith("systemctl show")) {
      const main = systemd.startedAt > 0 && !systemd.crashes ? "ActiveState=active\nMainPID=7" : "ActiveState=activating\nMainPID=0";
      return `UnitFileState=${systemd.isEnabled ? "enabled" : ""}\n${main}\nExecMainStartTimestampMonotonic=${systemd.startedAt * 1000}`;
    }
    if (systemd.fails !== "" && command.startsWith(systemd.fails)) return undefined;
    commands.push(command);
    if (command.startsWith("useradd")) systemd.hasUser = true;
    if (command.startsWith("install")) mkdirSync(last, { recursive: true });
    if (command.startsWith("systemctl enable")) systemd.isEnabled = true;
    if (command.startsWith("systemctl restart")) {
      systemd.startedAt = Date.now() + 1;
      write("/proc/7/net/tcp", `0: 0100007F:1D38 00000000:0000 0A 0:0 0:0 0 999 0 ${systemd.hangs ? 41 : 42}`);
    }
    return "";
  }

  const host: Host = {
    env: { PATH: "/usr/bin" },
    clock: { ...systemClock, now: monotonicMs, sleep },
    isRoot: true,
    uid: 0,
    setVariables: (variables) => void Object.assign(host.env, variables),
    trustUser: () => undefined,
    becomeUser: ({ gid, uid }) => void commands.push(`become ${uid}:${gid}`),
    node: "/usr/bin/node",
    packageFolder: "/usr/lib/node_modules/lightsout/",
    at,
    monotonicMs,
    run(...words) {
      const output = answer(words.join(" "), words.at(-1));
      return { ok: output !== undefined, output: output ?? "no space left" };
    },
    ...more,
  };
  const umask = process.umask(0o022);
  for (const file of [host.node, join(host.packageFolder, "config/bin.js")]) write(file);
  for (const folder of ["/run/systemd/system", "/etc/systemd/system", "/proc/7/fd"]) mkdirSync(at(folder), { recursive: true });
  process.umask(umask);
  symlinkSync("socket:[42]", at("/proc/7/fd/20"));
  write("/site/lightsout.yaml", "site: home\nmachines: { desk-01: { bmc: { kind: none } } }\n");

  async function install(...flags: string[]) {
    const lines: string[] = [];
    const say = (line: string) => void lines.push(line.replaceAll(root, ""));
    const cli = createCli({ out: say, err: say, env: {}, columns: 1000, installService: (options) => installService(options, host) });
    return { exit: await cli.run(["service", "install", "--config", at("/site/lightsout.yaml"), ...flags]), text: lines.join("\n") };
  }
  const read = (path: string) => readFileSync(at(path), "utf8");
  /** Every command that has changed the host, and every file with its content. */
  const snapshot = () => {
    const paths = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((path) => !path.startsWith("proc"));
    return [...commands, ...paths.map((path) => (statSync(at(path)).isFile() ? `${path}: ${read(path)}` : path))];
  };
  return { at, commands, host, install, read, snapshot, systemd, write };
}
