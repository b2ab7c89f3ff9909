import type { Command } from "commander";
import type { Shell } from "./shell.ts";

type AddCommands = (program: Command, shell: Shell) => void;

/** The commands under their headings in the help: their names, and what loads them. */
export const groups: Readonly<Record<string, Readonly<Record<string, () => Promise<AddCommands>>>>> = {
  "Getting started": {
    demo: async () => (await import("./commands/serve.ts")).demoCommand,
    "test-bmc": async () => (await import("./commands/test-bmc.ts")).testBmcCommand,
    init: async () => (await import("./commands/init.ts")).initCommand,
    import: async () => (await import("./commands/import.ts")).importCommand,
    doctor: async () => (await import("./commands/doctor.ts")).doctorCommand,
    serve: async () => (await import("./commands/serve.ts")).serveCommand,
    service: async () => (await import("./commands/service.ts")).serviceCommand,
    "login logout sites": async () => (await import("./commands/login.ts")).loginCommands,
  },
  Status: {
    status: async () => (await import("./commands/status.ts")).statusCommand,
    attention: async () => (await import("./commands/attention.ts")).attentionCommand,
    accept: async () => (await import("./commands/accept.ts")).acceptCommand,
    machines: async () => (await import("./commands/machines.ts")).machinesCommand,
    why: async () => (await import("./commands/why.ts")).whyCommand,
    report: async () => (await import("./commands/report.ts")).reportCommand,
    shadow: async () => (await import("./commands/shadow.ts")).shadowCommand,
    audit: async () => (await import("./commands/audit.ts")).auditCommand,
  },
  Machines: {
    power: async () => (await import("./commands/power.ts")).powerCommand,
    recover: async () => (await import("./commands/recover.ts")).recoverCommand,
    repair: async () => (await import("./commands/repair.ts")).repairCommand,
    attest: async () => (await import("./commands/attest.ts")).attestCommand,
    identify: async () => (await import("./commands/identify.ts")).identifyCommand,
    "log console": async () => (await import("./commands/console.ts")).consoleCommands,
    gpus: async () => (await import("./commands/gpus.ts")).gpusCommand,
    baseline: async () => (await import("./commands/baseline.ts")).baselineCommand,
  },
  Safety: {
    hold: async () => (await import("./commands/hold.ts")).holdCommand,
    release: async () => (await import("./commands/hold.ts")).releaseCommand,
    "freeze unfreeze": async () => (await import("./commands/freeze.ts")).freezeCommands,
    trust: async () => (await import("./commands/trust.ts")).trustCommand,
  },
  "Runs and events": {
    runs: async () => (await import("./commands/runs.ts")).runsCommand,
    show: async () => (await import("./commands/runs.ts")).showCommand,
    questions: async () => (await import("./commands/approve.ts")).questionsCommand,
    approve: async () => (await import("./commands/approve.ts")).approveCommand,
    cancel: async () => (await import("./commands/runs.ts")).cancelCommand,
    resume: async () => (await import("./commands/runs.ts")).resumeCommand,
    events: async () => (await import("./commands/events.ts")).eventsCommand,
    functions: async () => (await import("./commands/functions.ts")).functionsCommand,
    emit: async () => (await import("./commands/emit.ts")).emitCommand,
    dead: async () => (await import("./commands/dead.ts")).deadCommand,
  },
  Scaling: {
    capacity: async () => (await import("./commands/capacity.ts")).capacityCommand,
    "wake sleep scale": async () => (await import("./commands/scale.ts")).scaleCommands,
  },
  Maintenance: {
    "rebuild install drill restart-bmc revive remove retire": async () => (await import("./commands/maintenance.ts")).maintenanceCommands,
    replace: async () => (await import("./commands/replace.ts")).replaceCommand,
    check: async () => (await import("./commands/check.ts")).checkCommand,
    upgrade: async () => (await import("./commands/upgrade.ts")).upgradeCommand,
    firmware: async () => (await import("./commands/firmware.ts")).firmwareCommand,
    "bootstrap cold-start restore kubernetes-upgrade drift": async () => (await import("./commands/cluster.ts")).clusterCommands,
    "snapshot snapshots": async () => (await import("./commands/snapshot.ts")).snapshotCommands,
    store: async () => (await import("./commands/store.ts")).storeCommand,
  },
  "Configuration and network boot": {
    config: async () => (await import("./commands/config.ts")).configCommand,
    reload: async () => (await import("./commands/reload.ts")).reloadCommand,
    "arms disarm": async () => (await import("./commands/netboot.ts")).armsCommands,
    dnsmasq: async () => (await import("./commands/netboot.ts")).dnsmasqCommand,
  },
  "Access and tools": {
    token: async () => (await import("./commands/token.ts")).tokenCommand,
    sessions: async () => (await import("./commands/sessions.ts")).sessionsCommand,
    notify: async () => (await import("./commands/notify.ts")).notifyCommand,
    support: async () => (await import("./commands/support.ts")).supportCommand,
    file: async () => (await import("./commands/file.ts")).fileCommand,
    nkey: async () => (await import("./commands/nkey.ts")).nkeyCommand,
    openapi: async () => (await import("./commands/openapi.ts")).openapiCommand,
    "completion complete": async () => (await import("./commands/completion.ts")).completionCommands,
  },
};

/** Loads the command with this name, or all if there is none: help and suggestions list them. So does completion. */
export function loadCommands(name = ""): Promise<{ readonly heading: string; readonly add: AddCommands }[]> {
  const all = Object.entries(groups).flatMap(([heading, rows]) => Object.entries(rows).map(([names, load]) => ({ heading, names, load })));
  const own = name === "complete" ? [] : all.filter(({ names }) => names.split(" ").includes(name));
  return Promise.all((own.length > 0 ? own : all).map(async ({ heading, load }) => ({ heading, add: await load() })));
}
