import type { Command } from "commander";
import { Failure } from "../failure.ts";
import type { InitAsked, InitMachine, Shell } from "../shell.ts";
import { paint } from "../text.ts";

type Flags = Pick<InitAsked, "kind" | "user" | "passwordEnv" | "name" | "pin"> & {
  readonly port?: string;
  readonly out: string;
  readonly add?: boolean;
  readonly legacy?: boolean;
};

/** `init`: asks BMCs for their machines' identities and writes a first configuration, with which Lightsout only observes. */
export function initCommand(program: Command, shell: Shell): void {
  program
    .command("init")
    .description("read the identity of machines from their BMCs and write a first lightsout.yaml; asks for missing values")
    .argument("[address...]", "the addresses of BMCs")
    .option("--user <name>", "the account on the BMC")
    .option("--password-env <variable>", "the environment variable with its password; the file refers to it")
    .option("--name <machine>", "the machine's name")
    .option("--pin <sha256>", "the fingerprint that the certificate must have; without it you are shown the fingerprint and asked")
    .option("--kind <kind>", "the protocol, if the BMC speaks several: a bmc.kind of lightsout.yaml")
    .option("--port <number>", "the BMC's port, if it is not the usual one")
    .option("--legacy", "accept TLS 1.0, as BMCs made before about 2015 need")
    .option("--out <file>", "the file to write", "lightsout.yaml")
    .option("--add", "add to the existing file, and keep its content")
    .action(
      shell.action(async (addresses: readonly string[], { port, ...told }: Flags) => {
        if (addresses.length > 1 && (told.name ?? told.pin) !== undefined) {
          const option = told.name === undefined ? "--pin" : "--name";
          throw new Failure("usage", `${option} is for one machine, but ${addresses.length} addresses are given`, {
            hint: "Give one address at a time: the first with --out, the others with --add",
          });
        }
        const made = await shell.hooks.init({
          ...told,
          addresses,
          add: told.add === true,
          legacy: told.legacy === true,
          ...(port !== undefined && { port: readPort(port) }),
          terminal: shell.json ? undefined : shell.terminal,
          say: (line) => shell.say(line),
        });
        shell.show(made, () => [
          ...made.machines.flatMap(machineLines),
          `${paint("green", "✔")} ${made.csv ?? made.file} is written, with trust observe: Lightsout shows what it would do, and does nothing`,
          ...(made.csv === undefined
            ? []
            : ["  If another program writes that file, add the machine there too: otherwise the next version of the file lacks it"]),
          ...made.variables.map((name) => `  Set this where you start Lightsout: export ${name}=…`),
          `  Next: lightsout doctor${made.file === "lightsout.yaml" ? "" : ` --config ${made.file}`}`,
        ]);
        return "ok";
      }),
    );
}

function readPort(given: string): number {
  if (/^\d{1,5}$/.test(given) && Number(given) >= 1 && Number(given) <= 65_535) return Number(given);
  throw new Failure("usage", `"${given}" is not a port`, { hint: "Write a number from 1 to 65535" });
}

const machineLines = ({ name, manufacturer, model, power, serial, uuid, notes }: InitMachine): string[] => [
  `${paint("bold", name)}: ${[manufacturer, model].filter(Boolean).join(" ") || "a machine"}${power === undefined ? "" : `, power ${power}`}`,
  `  uuid ${uuid ?? "(none usable)"}, serial ${serial ?? "(none usable)"}`,
  ...notes.map((note) => `  ${paint("yellow", "!")} ${note}`),
];
