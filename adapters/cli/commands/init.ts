import type { Command } from "commander";
import { shellWord } from "#plain";
import { Failure } from "../failure.ts";
import { withHashes } from "../layout.ts";
import type { InitMachine, InitOptions, InitResult, Shell, SkippedDevice } from "../shell.ts";
import { paint } from "../text.ts";

type Flags = Omit<InitOptions, "addresses" | "port" | "add" | "legacy" | "terminal" | "say"> & {
  readonly port?: string;
  readonly add?: boolean;
  readonly legacy?: boolean;
};

/** `init`: asks BMCs for their machines' identities and writes a first configuration, with which Lightsout only observes. */
export function initCommand(program: Command, shell: Shell): void {
  program
    .command("init")
    .description("find BMCs, VMs and plugs, read their machines' identities and write a first lightsout.yaml; asks for missing values")
    .argument("[address...]", "the addresses of BMCs, Proxmox hosts, plugs and PDUs")
    .option("--scan <subnet>", "scan a private subnet, such as 10.0.10.0/24, and ask about each device that answers")
    .option("--yes", "scan without asking first; this accepts no device")
    .option("--accept <address...>", "add these devices without asking, if they are found")
    .option("--user <name>", "the account on the device")
    .option("--password-env <variable>", "the environment variable with its password or token; the file refers to it")
    .option("--name <machine>", "the machine's name; if it is already in the file, its missing values are added")
    .option("--pin <sha256>", "the fingerprint that the certificate must have; without it you are shown the fingerprint and asked")
    .option("--kind <kind>", "a bmc.kind or mains.kind of lightsout.yaml; for a device that speaks several protocols, and for a PDU")
    .option("--port <number>", "the device's port, if it is not the usual one")
    .option("--legacy", "accept TLS 1.0, as BMCs made before about 2015 need")
    .option("--plain", "accept Intel AMT and Home Assistant without TLS")
    .option("--vm <vm...>", "the VMs to add from Proxmox, by number or name")
    .option("--system <id>", "which Redfish system, if there are several: a node of a blade, or SwitchPort0 of a PiKVM")
    .option("--outlet <outlet>", "the number of the outlet, or its entity in Home Assistant")
    .option("--feeds <machine>", "the machine in the file that the outlet feeds; --name adds a new one")
    .option("--out <file>", "the file to write", "lightsout.yaml")
    .option("--add", "add to the existing file, and fill in the missing values of its machines; the rest is kept")
    .action(
      shell.action(async (addresses: readonly string[], flags: Flags) => {
        checkFlags(addresses, flags);
        const { port, ...told } = flags;
        const made = await shell.hooks.init({
          ...told,
          addresses,
          add: told.add === true,
          legacy: told.legacy === true,
          ...(port !== undefined && { port: readPort(port) }),
          terminal: shell.json ? undefined : shell.terminal,
          say: (line) => shell.say(withHashes(line)),
        });
        shell.show(made, () =>
          [...made.machines.flatMap(machineLines), ...made.left.flatMap(leftLines), ...lastLines(made)].map(withHashes),
        );
        return made.left.some(({ error }) => error !== undefined) ? "failed" : "ok";
      }),
    );
}

function checkFlags(addresses: readonly string[], flags: Flags): void {
  if (flags.scan !== undefined && addresses.length > 0) {
    throw new Failure("usage", "--scan takes no addresses", {
      hint: `To add what it finds there: --accept ${addresses.map((one) => shellWord(one)).join(" ")}`,
    });
  }
  if (flags.name !== undefined && flags.feeds !== undefined) {
    throw new Failure("usage", "--name and --feeds cannot be used together", { hint: "Write --feeds for a machine that is in the file" });
  }
  const forOne = (["name", "pin", "system", "outlet", "feeds"] as const).find((key) => flags[key] !== undefined);
  const why =
    addresses.length > 1
      ? `${addresses.length} addresses are given`
      : addresses.length === 0 && (flags.scan !== undefined || flags.add) && "no address is given";
  if (forOne !== undefined && why) {
    throw new Failure("usage", `--${forOne} is for one machine, but ${why}`, {
      hint: "Give one address at a time: the first with --out, the others with --add",
    });
  }
}

function readPort(given: string): number {
  if (/^\d{1,5}$/.test(given) && Number(given) >= 1 && Number(given) <= 65_535) return Number(given);
  throw new Failure("usage", `"${given}" is not a port`, { hint: "Write a number from 1 to 65535" });
}

function machineLines({ completed, mains, manufacturer, model, name, notes, power, serial, uuid }: InitMachine): string[] {
  const box = `${[manufacturer, model].filter(Boolean).join(" ") || "a machine"}${power === undefined ? "" : `, power ${power}`}`;
  return [
    `${paint("bold", name)}: ${mains === undefined ? box : `fed by ${mains}`}`,
    ...(mains === undefined ? [`  uuid ${uuid ?? "(none usable)"}, serial ${serial ?? "(none usable)"}`] : []),
    ...(completed ? [`  ${completed.length > 0 ? `completed with ${completed.join(", ")}` : "it is in the file already"}`] : []),
    ...notes.map((note) => `  ${paint("yellow", "!")} ${note}`),
  ];
}

const leftLines = ({ address, error, kind, todo }: SkippedDevice): string[] =>
  error === undefined ? [`${address} (${kind}) is not added: ${todo}`] : [`${paint("red", "✘")} ${error}`, `  ${todo}`];

function lastLines({ csv, file, machines, observes, variables }: InitResult): string[] {
  if (machines.every(({ completed }) => completed?.length === 0)) return ["Nothing was written"];
  const trust = observes ? ", with trust observe: Lightsout shows what it would do, and does nothing" : "";
  return [
    `${paint("green", "✔")} ${csv ?? file} is written${trust}`,
    ...(csv === undefined
      ? []
      : ["  If another program writes that file, add the machine there too: otherwise the next version of the file lacks it"]),
    ...variables.map((name) => `  Set this where you start Lightsout: export ${name}=…`),
    `  Next: lightsout doctor${file === "lightsout.yaml" ? "" : ` --config ${shellWord(file)}`}`,
  ];
}
