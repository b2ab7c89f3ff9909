import { z } from "zod";
import type { Trust } from "#adapters/inventory/mod.ts";
import { duration, whole } from "#adapters/quantities.ts";
import { choice, path, Refused, type Secret, section, text, value, word } from "#adapters/values.ts";
import { builtinEvents, type Duration, nearest, present } from "#events";
import type { PoolUpgrade } from "#functions/shared/rules/policy.ts";
import { type AutoscalerConfig, autoscaler, scalerProblem } from "./autoscaler.ts";
import { type BmcEventsConfig, bmcEvents } from "./bmc-events.ts";
import { type ColumnNames, columns } from "./csv-columns.ts";
import { findings } from "./findings.ts";
import { functionLimits } from "./function-limits.ts";
import { checkSecrets, functionSecrets } from "./function-secrets.ts";
import { nvsentinel } from "./gpu-faults.ts";
import { guards } from "./guards.ts";
import { http } from "./http.ts";
import { type KeepConfig, keep } from "./keep.ts";
import { evictAfter, machineDefaults, pool, pools, trust, writtenMachine } from "./machine.ts";
import { type MachineConfig, mergeMachine, usualPatience } from "./merge.ts";
import { type MqttConfig, mqtt } from "./mqtt.ts";
import { checkNatsBlock, type NatsConfig, nats } from "./nats.ts";
import { type NetbootConfig, netboot } from "./netboot.ts";
import { type NightwatchConfig, nightwatch } from "./nightwatch.ts";
import { checkPeople, type NotifyConfig, notify, type PeopleConfig, people } from "./people.ts";
import { impossibleApprovals, type Policies, policies, unknownPools } from "./policy.ts";
import type { ScaleConfig } from "./scale.ts";
import { timezone } from "./schedule.ts";
import { type SnapshotsConfig, snapshots } from "./snapshots.ts";
import { type StoreConfig, store } from "./store.ts";
import { type TalosConfig, talos } from "./talos.ts";
import { asWritten } from "./texts.ts";
import { alertmanager, eventProblems, type TriggersConfig, webhooks } from "./triggers.ts";
import { checkUpsNames, type UpsConfig, ups } from "./ups.ts";

export type { MachineConfig } from "./merge.ts";
export type { StoreConfig } from "./store.ts";

const site = value(
  "the name of the site",
  (given) =>
    /^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/.test(given)
      ? given
      : new Refused("cannot be a site's name", "Write up to 32 lower-case letters, digits and -"),
  word(/^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/, "home"),
);

/** `etcd`: how to ask the members on the control planes. */
const etcd = section({
  ca: path.describe("File with the etcd CA certificate."),
  cert: path.describe("File with a client certificate signed by the etcd CA."),
  key: path.describe("File with the client certificate's private key."),
  port: whole(1, 65_535).prefault("2379").describe("The etcd client port on each control plane."),
});

/** `lightsout.yaml` as written, before the values of pools and `defaults` are merged into the machines. */
export const writtenConfig = section({
  site: site.prefault("default").describe("Name of the site. It is part of every event subject and ID, so do not change it later."),
  store: store.prefault("embedded").describe("Where events and journals are kept: embedded, or the URL of a NATS server."),
  keep: keep.optional().describe("How long the audit log and dead letters are kept."),
  http: http.prefault({}).describe("The HTTP API and dashboard."),
  people: people.default({}).describe("People who receive notifications and can respond to them, by name."),
  notify: notify.prefault({}).describe("Notification routing and chat service accounts."),
  nightwatch: nightwatch.optional().describe("Serves a nightwatch-compatible HTTP API, so that existing clients only need a new URL."),
  cluster: section({
    kubeconfig: path.describe("Path to the cluster's kubeconfig."),
    context: text("the name of a context").optional().describe("Context of the kubeconfig; default: its current context."),
    newNodes: choice(["report", "ignore"])
      .optional()
      .describe("Whether lightsout attention reports a new Node that is not a machine in this file; default report."),
  })
    .optional()
    .describe("The Kubernetes cluster."),
  etcd: etcd.optional().describe("Direct etcd access for clusters without Talos, used to check that a control plane can safely go down."),
  trust: trust.prefault("observe").describe("What Lightsout may do: observe only reports, ask requires approval, auto acts automatically."),
  evictAfter,
  patience: duration("24h")
    .optional()
    .describe(
      "Grace period for a machine to come back on its own, measured from when it was last seen alive; default: learned from its cold boots, at least 90s, and 5m until one is measured.",
    ),
  grace: duration("2h")
    .prefault("2m")
    .describe(
      "Startup delay: how long to wait before treating any Node as unresponsive after a start, a resume, a clock jump or a Kubernetes API outage. Values below 15s are raised to 15s.",
    ),
  guards: guards.prefault({}).describe("The limits on recoveries; they can be changed, but not turned off."),
  talos: talos.optional().describe("Talos credentials and installation settings."),
  netboot: netboot.optional().describe("The boot server."),
  autoscaler: autoscaler.optional().describe("Lets cluster-autoscaler manage the pools that have scale set."),
  alertmanager: alertmanager
    .optional()
    .describe("Turns Alertmanager or Grafana alerts into events, and creates silences for planned actions."),
  nats: nats.optional().describe("The NATS server on which other programs send events and read the event feed."),
  webhooks: webhooks.optional().describe("Programs that may send signed events, by name."),
  snapshots: snapshots.optional().describe("etcd snapshot settings."),
  ups: ups.optional().describe("Which pools to shut down while a UPS is on battery, by NUT UPS name."),
  mqtt: mqtt.optional().describe("Shows the machines in Home Assistant, through its MQTT broker."),
  bmcEvents: bmcEvents.optional().describe("Subscribes to BMC events. This creates a subscription on each BMC."),
  nvsentinel: nvsentinel.optional().describe("Lets NVSentinel reboot machines through Lightsout, under its guards and budgets."),
  ...policies,
  timezone: timezone.prefault("UTC").describe("Time zone of schedules and quiet hours."),
  defaults: machineDefaults.prefault({}).describe("Default settings for all machines."),
  pools: pools.default({}).describe("Settings shared by the machines of a pool, by pool name."),
  machines: z
    .array(writtenMachine)
    .default([])
    .describe("The machines: a map by name, a list, or the path to a CSV file whose columns are machine keys."),
  columns: columns.optional().describe("For a CSV file: maps each column name to a machine key, or to ignore."),
  functions: path.optional().describe("Folder with your custom functions."),
  functionLimits: functionLimits.optional().describe("Limits of the process in which your functions run."),
  secrets: functionSecrets.optional().describe("References to secrets that your functions read with ports.secrets, by name."),
  stopFile: path.prefault("./STOP").describe("While this file exists, Lightsout takes no action on any machine."),
});

/** `lightsout.yaml` with all defaults applied. The values of pools and `defaults` are merged into the machines. */
export interface Config extends Policies, TriggersConfig {
  readonly site: string;
  readonly store: StoreConfig;
  readonly keep?: KeepConfig | undefined;
  readonly http: z.output<typeof http>;
  readonly people: PeopleConfig;
  readonly notify: NotifyConfig;
  readonly nightwatch?: NightwatchConfig | undefined;
  readonly cluster?: { readonly kubeconfig: string; readonly context?: string; readonly newNodes?: "report" | "ignore" };
  readonly etcd?: z.output<typeof etcd> | undefined;
  /** The trust of machines and pools that set none. */
  readonly trust: Trust;
  readonly patience: Duration;
  /** How long no Node counts as lost after a start, a resume, a clock jump or an outage of the cluster's API. */
  readonly grace: Duration;
  readonly guards: z.output<typeof guards>;
  readonly machines: readonly MachineConfig[];
  /** What columns of the CSV file hold, by their names. */
  readonly columns?: ColumnNames | undefined;
  /** The pools that scale, by name. */
  readonly scale: Readonly<Record<string, ScaleConfig>>;
  /** `upgrade` of the pools that have it, by name. */
  readonly poolUpgrades?: Readonly<Record<string, PoolUpgrade>>;
  /** How to log in to the Talos API. The other settings in `talos` are merged into the machines. */
  readonly talos?: { readonly talosconfig?: string; readonly context?: string };
  readonly autoscaler?: AutoscalerConfig | undefined;
  readonly netboot?: NetbootConfig;
  readonly snapshots?: SnapshotsConfig;
  readonly ups?: UpsConfig | undefined;
  readonly nats?: NatsConfig | undefined;
  readonly mqtt?: MqttConfig | undefined;
  readonly bmcEvents?: BmcEventsConfig | undefined;
  readonly nvsentinel?: z.output<typeof nvsentinel> | undefined;
  /** The time zone of schedules. */
  readonly timezone: string;
  /** The folder with the user's own functions. */
  readonly functions?: string;
  readonly functionLimits?: z.output<typeof functionLimits> | undefined;
  /** The secrets of those functions, by name. */
  readonly secrets?: Readonly<Record<string, Secret>> | undefined;
  /** While this file exists no act is performed. */
  readonly stopFile: string;
  /** A second STOP file next to the configuration, which people may create too. Only set if `stopFile` is in another folder. */
  readonly stopFileBeside?: string;
}

const login = ({ talosconfig, context }: TalosConfig) => present({ talosconfig, context });

/** The inputs of the merge that differ from machine to machine. */
interface Merging {
  /** The keys of `defaults` or of a pool that have placeholders in them, filled in for one machine. */
  inherited(level: readonly string[], machine: number): unknown;
  onMerged(machine: MachineConfig, index: number): void;
  /** Whether the machines are in a separate file. That file changes often, so an empty pool is no error then. */
  readonly elsewhere: boolean;
}

/**
 * Validates `lightsout.yaml` and merges the defaults. Takes texts, lists, maps and `Secret`s as `load` reads them. `machines` is always a
 * list here, even if it was written as a map or in a CSV file.
 */
export const configSchema = ({ elsewhere, inherited, onMerged }: Merging) =>
  writtenConfig.transform((written, context): Config => {
    const { defaults, pools: shared, cluster, functions, talos: site, netboot, snapshots, cni, ...rest } = written;
    const report = (at: readonly (string | number)[], message: string, fix: string) =>
      context.addIssue({ code: "custom", message, params: { fix }, path: [...at], input: undefined });
    /** A level of the file with its placeholders filled in for one machine. */
    const levelFor = <Level extends object>(form: z.ZodType<Level>, level: Level, at: readonly string[], index: number): Level => {
      const own = inherited(at, index);
      if (own === undefined) return level;
      const parsed = form.safeParse(own);
      if (parsed.success) return { ...level, ...parsed.data };
      for (const { fix, message, path: where } of findings(parsed.error))
        report(["machines", index, ...where], `${asWritten(message)} (from ${at.join(".")})`, fix);
      return level;
    };
    const machines = rest.machines.map((machine, index) => {
      const name = machine.pool ?? defaults.pool ?? "default";
      const own = Object.hasOwn(shared, name) ? shared[name] : undefined;
      const merged = mergeMachine(
        machine,
        {
          defaults: levelFor(machineDefaults, defaults, ["defaults"], index),
          pool: own && levelFor(pool, own, ["pools", name], index),
          trust: rest.trust,
          patience: rest.patience,
          evictAfter: rest.evictAfter,
          talos: site,
        },
        ({ path: at, message, fix }) => report(["machines", index, ...at], message, fix),
      );
      onMerged(merged, index);
      return merged;
    });
    const used = new Set(machines.map(({ pool }) => pool));
    for (const pool of Object.keys(shared).filter((name) => !elsewhere && machines.length > 0 && !used.has(name))) {
      const near = nearest(pool, used, 1)[0];
      report(["pools", pool], "No machine is in this pool", near ? `Did you mean ${near}?` : "Remove the pool, or assign a machine to it");
    }
    checkSecrets(rest, machines, report);
    checkNatsBlock(rest, report);
    checkPeople(rest.people, rest.notify, report);
    if (rest.ups) checkUpsNames(rest.ups, machines, (name) => used.has(name) || elsewhere || machines.length === 0, report);
    for (const [name, { scale }] of Object.entries(shared)) {
      const problem = scale && scalerProblem(scale, rest.autoscaler);
      if (problem) report(["pools", name, "scale", ...problem.path], problem.message, problem.fix);
    }
    // The events of a site's own functions are known only when these are loaded.
    if (functions === undefined) for (const one of eventProblems(rest, builtinEvents)) report(one.path, one.message, one.fix);
    const alone = impossibleApprovals(rest.approvals, rest.http.tokens, rest.people);
    for (const kind of alone) {
      const fix = "Give a second person the role operator or admin in people or http.tokens, or set this to anybody";
      report(["approvals", kind], "A second approver is required, but fewer than two people can approve", fix);
    }
    if (alone.length === 0 && rest.http.tokens.length === 0 && Object.values(rest.approvals).includes("somebody-else")) {
      const fix = "Add a token to http.tokens, so that everybody must log in";
      report(["approvals"], "Without tokens, one person could send a request as the local user and approve it under their own name", fix);
    }
    for (const key of ["coldStart", "mqtt", "bmcEvents"] as const)
      for (const { pool, index } of elsewhere ? [] : unknownPools(rest[key]?.pools ?? [], used)) {
        const near = nearest(pool, used, 1)[0];
        report([key, "pools", index], "No machine is in this pool", near ? `Did you mean ${near}?` : "Remove it");
      }
    const upgrades = Object.entries(shared).flatMap(([name, { upgrade }]) => (upgrade ? [[name, upgrade] as const] : []));
    return {
      ...rest,
      patience: rest.patience ?? usualPatience,
      machines,
      scale: Object.fromEntries(Object.entries(shared).flatMap(([name, { scale }]) => (scale ? [[name, scale]] : []))),
      ...(upgrades.length > 0 && { poolUpgrades: Object.fromEntries(upgrades) }),
      ...present({ talos: site && login(site), netboot, snapshots, cni, functions, cluster: cluster && present(cluster) }),
    };
  });
