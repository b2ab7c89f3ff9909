// What the host must provide before the service is installed.
import { accessSync, constants, existsSync, realpathSync, statSync } from "node:fs";
import { delimiter, dirname, isAbsolute, join } from "node:path";
import { Failure } from "#adapters/cli/mod.ts";
import { shellWord } from "#events";
import { namedFiles } from "../../schema/paths.ts";
import type { Config } from "../../schema/schema.ts";
import { isHidden } from "../copy.ts";
import { type Host, outputOf } from "./host.ts";
import { service } from "./paths.ts";

/** The oldest systemd that knows all settings of the unit. */
const oldestSystemd = 247;

/** Throws unless systemd runs this host. */
export function requireSystemd(host: Host): void {
  const hint = "Run `lightsout serve` under another supervisor, or use a container: docs/getting-started/install.md#in-a-container";
  // The test of sd_booted(3). `systemctl` also exists in containers that systemd has not started.
  if (!existsSync(host.at("/run/systemd/system"))) throw new Failure("failed", "systemd is not running on this host", { hint });
  const version = Number(/\d+/.exec(outputOf(host, "systemctl", "--version"))?.[0]);
  if (!(version >= oldestSystemd))
    throw new Failure("failed", `The service needs systemd ${oldestSystemd} or newer, but this host has ${version}`, { hint });
}

/** Throws unless this is root. Another user may see the plan, as long as the service's folders hide nothing from that user. */
export function requireRoot(host: Host, isPlan: boolean): void {
  const isClosed = (folder: string): boolean => existsSync(host.at(folder)) && !mayEnter(host.at(folder));
  if (host.isRoot || (isPlan && ![service.configFolder, service.stateFolder].some(isClosed))) return;
  throw new Failure("failed", isPlan ? "Only root can read the files of the service" : "Only root can install the service", {
    hint: "Run the same command with sudo",
  });
}

function mayEnter(folder: string): boolean {
  try {
    accessSync(folder, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Returns the Node and the script that the unit starts. Throws if the service's user could not read them. */
export function findProgram(host: Host): { readonly node: string; readonly script: string } {
  const script = join(host.packageFolder, "config/bin.js");
  const installNode = "Install Node.js for all users, for example in /usr/local, and install the package with that Node's npm";
  const installPackage = "Install the package for all users: sudo npm install --global ./lightsout-<version>.tgz";
  requireReadable(host, "Node.js", host.node, installNode);
  requireReadable(host, "Lightsout", script, installPackage);
  // A link such as /usr/local/bin/node outlasts an upgrade of Node, while the real path may contain the version.
  const links = (host.env.PATH ?? "").split(delimiter).flatMap((folder) => (isAbsolute(folder) ? join(folder, "node") : []));
  const isThisNode = (link: string): boolean => existsSync(host.at(link)) && realpathSync(host.at(link)) === host.at(host.node);
  const isShared = (link: string): boolean => !isHidden(link) && !link.startsWith("/run/") && closedPart(host, link) === undefined;
  return { node: links.find((link) => isThisNode(link) && isShared(link)) ?? host.node, script };
}

function requireReadable(host: Host, name: string, path: string, reinstall: string): void {
  if (isHidden(path)) {
    throw new Failure("failed", `The service cannot start ${name} from ${path}, because it has no access to home or temporary folders`, {
      hint: reinstall,
    });
  }
  const closed = closedPart(host, path);
  if (closed === undefined) return;
  const isOurs = `${closed}/`.startsWith(join(host.packageFolder, "/"));
  const fix = isOurs ? `chmod -R a+rX ${shellWord(host.packageFolder)}` : `chmod a+rX ${shellWord(closed)}`;
  throw new Failure("failed", `The service cannot start ${name} from ${path}, because other users cannot read ${closed}`, {
    hint: `Let them read it: ${fix}`,
  });
}

/** Throws if only its owner or group may run the program of an outlet. Root, who installs the service, may run any. */
export function requireRunnable(host: Host, config: Config): void {
  // Once the service's group exists, a program may belong to it.
  if (host.run("getent", "group", service.name).ok) return;
  for (const { path, what } of namedFiles(config).filter(({ isInstalled }) => isInstalled)) {
    const closed = closedPart(host, path, constants.S_IROTH | constants.S_IXOTH);
    if (closed === undefined) continue;
    throw new Failure("failed", `The service could not run ${what}, because other users have no access to ${closed}`, {
      hint: `Give them access, and try again: chmod a+rx ${shellWord(closed)}`,
    });
  }
}

/** The outermost part of a path that keeps other users from using the file with these permissions. */
function closedPart(host: Host, path: string, permissions: number = constants.S_IROTH): string | undefined {
  if (path === "/") return undefined;
  const found = statSync(host.at(path));
  const needed = found.isDirectory() ? constants.S_IXOTH : permissions;
  return closedPart(host, dirname(path)) ?? ((found.mode & needed) === needed ? undefined : path);
}
