import { z } from "zod";
import { nearest, type Trust } from "#adapters/inventory/mod.ts";
import { duration, whole } from "#adapters/quantities.ts";
import { choice, path, Refused, section, text, value, word } from "#adapters/values.ts";
import { builtinEvents, type Duration, present } from "#events";
import type { PoolUpgrade } from "#functions/rules/policy.ts";
import { type AutoscalerConfig, autoscaler, scalerProblem } from "./autoscaler.ts";
import { type BmcEventsConfig, bmcEvents } from "./bmc-events.ts";
import { type ColumnNames, columns } from "./csv-columns.ts";
import { findings } from "./findings.ts";
import { nvsentinel } from "./gpu-faults.ts";
import { guards } from "./guards.ts";
import { http } from "./http.ts";
import { type KeepConfig, keep } from "./keep.ts";
import { machineDefaults, pool, pools, trust, writtenMachine } from "./machine.ts";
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
  ca: path.describe("File with the certificate authority of etcd."),
  cert: path.describe("File with a client certificate of that authority."),
  key: path.describe("File with the key of that certificate."),
  port: whole(1, 65_535).prefault("2379").describe("The client port of etcd at the address of each control plane."),
});

/** `lightsout.yaml` as written, before the values of pools and `defaults` are merged into the machines. */
export const writtenConfig = section({
  site: site.prefault("default").describe("Name of the site, part of every subject and id; never change it later."),
  store: store.prefault("embedded").describe("Where events and journals are kept: embedded, or the URL of a NATS server."),
  keep: keep.optional().describe("How long the audit log and dead letters are kept."),
  http: http.prefault({}).describe("The API."),
  people: people.default({}).describe("Who is told and whose answer counts, by name."),
  notify: notify.prefault({}).describe("Who is told what, and the accounts at the chat services."),
  nightwatch: nightwatch.optional().describe("Serves the HTTP API of nightwatch, so that its clients change only a URL."),
  cluster: section({
    kubeconfig: path.describe("File with the login to the cluster."),
    context: text("the name of a context").optional().describe("Context of the kubeconfig; default: its current context."),
    newNodes: choice(["report", "ignore"])
      .optional()
      .describe("Whether a Node that joins and is no machine of this file is news in attention; default report."),
  })
    .optional()
    .describe("The Kubernetes cluster."),
  etcd: etcd.optional().describe("Without Talos: how to ask etcd whether a control plane may go down."),
  trust: trust.prefault("observe").describe("How much Lightsout may do: observe shows, ask asks a person, auto acts."),
  patience: duration("24h")
    .optional()
    .describe(
      "How long a machine may take to come back by itself, from its last sign of life; default: learned from its cold boots, at least 90s, and 5m until one is measured.",
    ),
  grace: duration("2h")
    .prefault("2m")
    .describe(
      "How long no Node counts as lost after a start, a resume, a clock jump or an outage of the cluster's API; at least 15s are used.",
    ),
  guards: guards.prefault({}).describe("The limits on recoveries; they can be changed, but not turned off."),
  talos: talos.optional().describe("How to log in to Talos, and what machines are installed with."),
  netboot: netboot.optional().describe("The boot server."),
  autoscaler: autoscaler.optional().describe("Lets cluster-autoscaler decide about the pools with scale."),
  alertmanager: alertmanager.optional().describe("Alerts of Alertmanager or Grafana that become events, and silences for planned acts."),
  nats: nats.optional().describe("The NATS server on which other programs send events and read the event feed."),
  webhooks: webhooks.optional().describe("Programs that may send signed events, by name."),
  snapshots: snapshots.optional().describe("Snapshots of etcd."),
  ups: ups.optional().describe("What is shut down while a UPS is on battery, by the name of the UPS in NUT."),
  mqtt: mqtt.optional().describe("Shows the machines in Home Assistant, through its MQTT broker."),
  bmcEvents: bmcEvents.optional().describe("Subscribes to the events of BMCs. This writes to them."),
  nvsentinel: nvsentinel.optional().describe("Lets NVSentinel reboot machines through Lightsout, under its guards and budgets."),
  ...policies,
  timezone: timezone.prefault("UTC").describe("Time zone of schedules and quiet hours."),
  defaults: machineDefaults.prefault({}).describe("Keys for every machine that does not set them itself."),
  pools: pools.default({}).describe("Keys for all machines of one pool, by the pool's name."),
  machines: z
    .array(writtenMachine)
    .default([])
    .describe("The machines: by their names, as a list, or the path of a CSV file whose columns are the keys of a machine."),
  columns: columns.optional().describe("For a CSV file: the key of a machine that a column holds, or ignore, by the column's name."),
  functions: path.optional().describe("Folder with functions of your own."),
  stopFile: path.prefault("./STOP").describe("While this file exists, Lightsout does nothing to any machine."),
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
      report(
        ["pools", pool],
        "No machine is in this pool",
        near ? `Did you mean ${near}?` : "Remove it, or write it as the pool of a machine",
      );
    }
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
      const fix = "Give a second person the role operator or admin in people or http.tokens, or write anybody";
      report(["approvals", kind], "Nobody else could approve: fewer than two people may", fix);
    }
    if (alone.length === 0 && rest.http.tokens.length === 0 && Object.values(rest.approvals).includes("somebody-else")) {
      const fix = "Add a token to http.tokens, so that everybody must log in";
      report(["approvals"], "Without tokens, one person could order as local and approve under their own name", fix);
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
