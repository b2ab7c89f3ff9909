import { existsSync, statSync } from "node:fs";
import { Failure } from "#adapters/cli/mod.ts";
import type { ServiceOptions, ServiceResult } from "#adapters/cli/service-hooks.ts";
import { LightsoutError, messageOf, present } from "#events";
import { type Change, type Host, running } from "./host.ts";
import { service } from "./paths.ts";
import { readState, whyNotServing } from "./process.ts";
import { findProgram, requireRoot, requireSystemd } from "./requirements.ts";
import { planSite, serviceUrl } from "./site.ts";
import { renderUnit, unitChanges } from "./unit.ts";

/**
 * `lightsout service install`. Checks everything before it changes anything, and plans only the changes that are missing. So it can be
 * repeated after a failure or an upgrade.
 */
export async function installService(options: ServiceOptions, host: Host): Promise<ServiceResult> {
  const { plan, say } = options;
  requireSystemd(host);
  const program = findProgram(host);
  requireRoot(host, plan);
  const unit = unitChanges(host, renderUnit(host, program), options.replaceUnit);
  const site = planSite(host, options.config);
  const files = [...userChanges(host), ...site.changes, ...unit];
  const changes = [...files, ...startChanges(host, program, files.length > 0)];

  for (const note of site.notes) say(`Note: ${note}`);
  for (const change of changes) {
    say(change.text);
    if (!plan) await make(change);
  }
  // Also without changes, because a service that crashes at every start looks active in between.
  if (!plan || (changes.length === 0 && host.isRoot)) await requireServing(host, say);
  const url = plan ? undefined : serviceUrl(host);
  return { steps: changes.map(({ text }) => text), notes: site.notes, config: service.config, planned: plan, ...present({ url }) };
}

function userChanges(host: Host): Change[] {
  if (host.run("getent", "passwd", service.name).ok) return [];
  const group = host.run("getent", "group", service.name).ok ? ["--gid", service.name] : ["--user-group"];
  const home = ["--home-dir", service.stateFolder, "--no-create-home"];
  return [running(host, "useradd", "--system", ...group, ...home, "--shell", "/usr/sbin/nologin", service.name)];
}

function startChanges(host: Host, { node, script }: ReturnType<typeof findProgram>, hasNewFiles: boolean): Change[] {
  const { isEnabled, needsReload, process } = readState(host);
  // npm sets the modification times of a package to a fixed date, but cannot set the time of the last change of an inode.
  const isNewer = (path: string): boolean => existsSync(host.at(path)) && statSync(host.at(path)).ctimeMs > (process?.since ?? 0);
  const isCurrent = process !== undefined && !hasNewFiles && !needsReload && ![node, script, service.unit].some(isNewer);
  return [
    ...(isCurrent ? [] : [running(host, "systemctl", "daemon-reload")]),
    ...(isEnabled ? [] : [running(host, "systemctl", "enable", service.name)]),
    ...(isCurrent ? [] : [running(host, "systemctl", "restart", service.name)]),
  ];
}

async function make(change: Change): Promise<void> {
  try {
    await change.make();
  } catch (error) {
    if (error instanceof LightsoutError) throw error;
    throw new Failure("failed", `The installation failed: ${messageOf(error)}`, { hint: "Fix the cause, and run this command again" });
  }
}

async function requireServing(host: Host, say: ServiceOptions["say"]): Promise<void> {
  const why = await whyNotServing(host);
  if (why === undefined) return;
  const log = host.run("journalctl", "--unit", service.name, "--lines", "12", "--output", "cat", "--no-pager").output;
  for (const line of log.split("\n")) say(`  ${line}`);
  throw new Failure("failed", why, {
    hint: `Read its log with \`journalctl -u lightsout\`, and fix the cause in ${service.configFolder}. systemd keeps trying to start it`,
  });
}
