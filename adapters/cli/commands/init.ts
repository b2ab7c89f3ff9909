import type { Command } from "commander";
import { listed, shellWord } from "#plain";
import { denial, findConfig, printWarnings } from "../config-choice.ts";
import { Failure } from "../failure.ts";
import { withHashes } from "../layout.ts";
import type { InitCluster, InitInstall, InitMachine, InitOptions, InitResult, Shell, SkippedDevice } from "../shell.ts";
import { paint } from "../text.ts";
import { groups, summary } from "./doctor.ts";

type Flags = Omit<InitOptions, "addresses" | "port" | "add" | "legacy" | "terminal" | "say"> & {
  readonly port?: string;
  readonly add?: boolean;
  readonly legacy?: boolean;
};

/** `init`: asks BMCs for their machines' identities and writes a first configuration, with which Lightsout only observes. */
export function initCommand(program: Command, shell: Shell): void {
  program
    .command("init")
    .description("write a first lightsout.yaml from a running cluster, or from BMCs, VMs and plugs; asks for missing values")
    .argument("[address...]", "the addresses of BMCs, Proxmox hosts, plugs and PDUs")
    .option(
      "--cluster",
      "discover Nodes through Kubernetes and Talos, match their BMCs, and offer to create Lightsout's account; adds to an existing file",
    )
    .option("--kubeconfig <file>", "with --cluster: an administrator's kubeconfig; default: what kubectl uses")
    .option("--context <name>", "with --cluster: its context; default: the current one")
    .option("--talosconfig <file>", "with --cluster: the talosconfig; default: that of lightsout.yaml, or what talosctl uses")
    .option("--talos-context <name>", "with --cluster: its context; default: the current one")
    .option("--follow", "with --cluster: save the machine configurations, and keep following changes that another tool makes")
    .option("--scan <subnet>", "scan a private subnet, such as 10.0.10.0/24, and ask about each device found")
    .option("--yes", "start the scan without a prompt; each device must still be accepted")
    .option("--accept <address...>", "add these devices without a prompt if they are found; use all for every device")
    .option("--user <name>", "the account on the device")
    .option(
      "--password-file <file>",
      "an existing file with its password or token; default: ask or read BMC_PASSWORD, and save it in a file",
    )
    .option("--password-env <variable>", "refer to this environment variable instead of a password file")
    .option("--name <machine>", "the machine's name; if it is already in the file, its missing values are added")
    .option("--pin <sha256>", "the expected certificate fingerprint; if omitted, you are asked to confirm it")
    .option("--kind <kind>", "the bmc.kind or mains.kind; required for a PDU, or to choose among a device's protocols")
    .option("--port <number>", "the device's port, if it is not the usual one")
    .option("--legacy", "allow TLS 1.0, for BMCs made before about 2015")
    .option("--plain", "accept Intel AMT and Home Assistant without TLS")
    .option("--vm <vm...>", "the VMs to add from Proxmox, by number or name")
    .option("--system <id>", "which Redfish system, if there are several: a node of a blade, or SwitchPort0 of a PiKVM")
    .option("--outlet <outlet>", "the number of the outlet, or its entity in Home Assistant")
    .option("--feeds <machine>", "the existing machine that the outlet powers; use --name to add a new machine")
    .option("--out <file>", "the file to write", "lightsout.yaml")
    .option("--add", "add to the existing file, and fill in the missing values of its machines; the rest is kept")
    .option("--like <machine>", "with --add: copy this machine's pool, BMC login and Talos configuration, but not its name or addresses")
    .option("--address <address>", "with --add: the address that the machine will have; for several networks, separate them with commas")
    .option("--disk <serial>", "with --add: the serial or WWID of the disk to install Talos on")
    .option("--plan", "show what would be written, and write nothing")
    .action(
      shell.action(async (addresses: readonly string[], flags: Flags) => {
        checkFlags(addresses, flags);
        const { port, ...told } = flags;
        const forService = "To change the service's configuration, repeat the command with sudo and --out /etc/lightsout/lightsout.yaml";
        const choice = await findConfig(shell, { given: flags.out, use: "site", forService });
        if (choice.denied) throw denial(choice.denied);
        const made = await shell.hooks.init({
          ...told,
          addresses,
          add: told.add === true,
          legacy: told.legacy === true,
          ...(port !== undefined && { port: readPort(port) }),
          terminal: shell.json ? undefined : shell.terminal,
          say: (line) => shell.say(withHashes(line)),
        });
        const { cluster, left, machines } = made;
        shell.show(made, () =>
          (cluster
            ? [...left.flatMap(leftLines), ...clusterLines(made, cluster)]
            : [
                ...machines.flatMap(machineLines),
                ...left.flatMap(leftLines),
                ...(made.install ? installLines(made, made.install) : lastLines(made)),
              ]
          ).map(withHashes),
        );
        // The warning comes last, because it would scroll away during the questions.
        printWarnings(shell, choice);
        return left.some(({ error }) => error !== undefined) || cluster?.account === "failed" ? "failed" : "ok";
      }),
    );
}

function checkFlags(addresses: readonly string[], flags: Flags): void {
  const forCluster = (["kubeconfig", "context", "talosconfig", "talosContext", "follow"] as const).find((key) => flags[key] !== undefined);
  if (forCluster !== undefined && !flags.cluster) {
    throw new Failure("usage", `--${forCluster.replace("C", "-c")} requires --cluster`, { hint: "Add --cluster" });
  }
  const byHand = (["name", "vm", "outlet", "feeds"] as const).find((key) => flags[key] !== undefined);
  if (byHand !== undefined && flags.cluster) {
    throw new Failure("usage", `--${byHand} cannot be used with --cluster, which discovers machines automatically`, {
      hint: `Add that device afterwards: lightsout init <address> --add --${byHand} …`,
    });
  }
  if (flags.scan !== undefined && addresses.length > 0) {
    throw new Failure("usage", "--scan takes no addresses", {
      hint: `To add the devices at these addresses, use: --accept ${addresses.map((one) => shellWord(one)).join(" ")}`,
    });
  }
  if (flags.name !== undefined && flags.feeds !== undefined) {
    throw new Failure("usage", "--name and --feeds cannot be used together", {
      hint: "Use --feeds for a machine that is already in the file",
    });
  }
  if (flags.passwordEnv !== undefined && flags.passwordFile !== undefined)
    throw new Failure("usage", "--password-env and --password-file cannot be used together", { hint: "Remove one of them" });
  if (flags.plan && flags.cluster) throw new Failure("usage", "--plan cannot be used with --cluster", { hint: "Remove --plan" });
  const forInstall = (["like", "address", "disk"] as const).find((key) => flags[key] !== undefined);
  const isForOne = addresses.length === 1 || (addresses.length === 0 && flags.name !== undefined);
  if (forInstall !== undefined && (!flags.add || !isForOne || flags.cluster || flags.scan !== undefined)) {
    throw new Failure("usage", `--${forInstall} needs --add and one machine`, {
      hint: `lightsout init --add <bmc> --${forInstall} …, or for a machine of the file: lightsout init --add --name <machine> --${forInstall} …`,
    });
  }
  const ofDevice = ["pin", "system", "outlet", "feeds"] as const;
  const forOne = (forInstall ? ofDevice : (["name", ...ofDevice] as const)).find((key) => flags[key] !== undefined);
  const why =
    addresses.length > 1
      ? `${addresses.length} addresses are given`
      : addresses.length === 0 && (flags.scan !== undefined || flags.add || flags.cluster) && "no address is given";
  if (forOne !== undefined && why) {
    throw new Failure("usage", `--${forOne} is for one machine, but ${why}`, {
      hint: "Specify one address at a time: the first with --out, the others with --add",
    });
  }
}

export function readPort(given: string): number {
  if (/^\d{1,5}$/.test(given) && Number(given) >= 1 && Number(given) <= 65_535) return Number(given);
  throw new Failure("usage", `"${given}" is not a port`, { hint: "Use a number from 1 to 65535" });
}

function machineLines({ completed, mains, manufacturer, model, name, notes, power, serial, uuid }: InitMachine): string[] {
  const box = `${[manufacturer, model].filter(Boolean).join(" ") || "a machine"}${power === undefined ? "" : `, power ${power}`}`;
  return [
    `${paint("bold", name)}: ${mains === undefined ? box : `fed by ${mains}`}`,
    ...(mains === undefined ? [`  uuid ${uuid ?? "(none usable)"}, serial ${serial ?? "(none usable)"}`] : []),
    ...(completed ? [`  ${completed.length > 0 ? `completed with ${completed.join(", ")}` : "already in the file"}`] : []),
    ...notes.map((note) => `  ${paint("yellow", "!")} ${note}`),
  ];
}

const leftLines = ({ address, error, kind, todo }: SkippedDevice): string[] =>
  error === undefined ? [`${address} (${kind}) was not added: ${todo}`] : [`${paint("red", "✘")} ${error}`, `  ${todo}`];

/** Of doctor's failures, so many are shown. */
const mostFailures = 10;

/** A cluster may have thousands of machines, so what they have in common is said once. */
function clusterLines(made: InitResult, { checks, next, pools, unswitched }: InitCluster): string[] {
  const notes = Map.groupBy(
    made.machines.flatMap(({ name, notes: own }) => own.map((note) => ({ name, note }))),
    ({ note }) => note,
  );
  const added = made.machines.filter(({ completed }) => completed === undefined).map(({ name }) => name);
  const plug =
    "no BMC or smart plug. Lightsout can monitor and drain, but you must control the power. To add a plug for automatic power cycles";
  return [
    "",
    ...Object.entries(pools).map(([pool, names]) => `${paint("bold", `pool ${pool}`)}: ${listed(names)}`),
    ...(added.length > 0 && added.length < made.machines.length ? [`${paint("bold", "new")}: ${listed(added)}`] : []),
    ...[...notes].map(([note, some]) => `${paint("yellow", "!")} ${listed(some.map(({ name }) => name))}: ${note}`),
    ...(unswitched.length > 0
      ? [`${paint("yellow", "!")} ${listed(unswitched)}: ${plug}: lightsout init <plug> --add --feeds <machine>`]
      : []),
    ...(isUnchanged(made) ? [`${made.csv ?? made.file} already lists every Node`] : writtenLines(made)),
    ...groups(checks.filter(({ result }) => result === "failure").slice(0, mostFailures)),
    `doctor: ${summary(checks)}`,
    `Next: ${next}`,
    ...firstRecoveryLines(made),
  ];
}

const isUnchanged = ({ machines }: InitResult): boolean => machines.every(({ completed }) => completed?.length === 0);

function installLines(made: InitResult, { disks, files, machine, missing, set, trust }: InitInstall): string[] {
  const keys = Object.entries(set).map(([key, value]) => `  ${key}: ${typeof value === "string" ? value : JSON.stringify(value)}`);
  const install = `lightsout install ${machine}`;
  const offer = disks.length > 0 ? ["Its disks:", ...disks.map(({ description }) => `  ${description}`)] : [`${install} lists its disks`];
  return [
    ...keys,
    ...files.map((file) => (made.planned ? `${file} would be written` : `${paint("green", "✔")} ${file} was written`)),
    ...(keys.length === 0 && isUnchanged(made) ? [`${made.csv ?? made.file} is unchanged`] : writtenLines(made)),
    ...(missing.length > 0 ? [`To be installed, ${machine} still needs:`, ...missing.map(({ fix, key }) => `  ${key}: ${fix}`)] : []),
    ...(missing.some(({ key }) => key === "talos.disk") ? offer : []),
    ...(trust === "observe" ? trustLines(made, machine) : []),
    ...(missing.length === 0 && !made.planned ? [`Next: ${install}`] : []),
  ];
}

/** Trust that was set with `lightsout trust` is in the store, which `init` does not read. */
const trustLines = ({ file }: InitResult, machine: string): string[] => [
  `${file} sets its trust to observe, but trust that you have set for its pool takes precedence. To see which applies: lightsout why ${machine}`,
  `  If it is observe, allow the installation: lightsout trust ${machine} ask`,
];

function lastLines(made: InitResult): string[] {
  if (isUnchanged(made)) return ["Nothing was written"];
  if (made.planned) return writtenLines(made);
  const config = made.file === "lightsout.yaml" ? "" : ` --config ${shellWord(made.file)}`;
  // With an existing file, Lightsout is probably running already, and only the addition needs a check.
  if (made.existed) return [...writtenLines(made), `  Next: lightsout doctor${config}`];
  return [...writtenLines(made), `  Next: lightsout serve${config}`, ...firstRecoveryLines(made)];
}

/** The commands that lead from a site that only observes to its first automatic recovery. */
function firstRecoveryLines({ observes }: InitResult): string[] {
  if (!observes) return [];
  return [
    "Once Lightsout is running, turn on automatic recovery for one machine:",
    "  lightsout trust <machine> auto",
    "  lightsout drill <machine>",
    "  lightsout approve <machine>",
  ];
}

function writtenLines({ csv, existed, file, observes, planned, secretFiles = [], variables }: InitResult): string[] {
  if (planned) return [`${csv ?? file} would be written. Nothing was changed`];
  const trust = observes && !existed ? ", with trust observe: Lightsout only reports what it would do" : "";
  return [
    `${paint("green", "✔")} ${csv ?? file} was written${trust}`,
    ...(csv === undefined
      ? []
      : ["  If another program generates that file, add the machine there too, or it will be missing from the next version"]),
    ...secretFiles.map((path) => `${paint("green", "✔")} ${path} was written. It holds a secret, and .gitignore keeps it out of Git`),
    ...variables.map((name) => `  Set this where you start Lightsout: export ${name}=…`),
  ];
}
