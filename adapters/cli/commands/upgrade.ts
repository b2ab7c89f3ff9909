import type { Command } from "commander";
import { shellWord } from "#plain";
import { Failure } from "../failure.ts";
import { addSendOptions, readVersion, type SendOptions, send, sendToEach } from "../orders.ts";
import { readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";

interface Options extends SendOptions {
  readonly pool?: string;
  readonly rack?: string;
  readonly yes?: boolean;
  readonly all?: boolean;
  readonly rollout?: boolean;
  readonly to?: string;
  readonly now?: boolean;
  readonly cold?: boolean;
  readonly confirm?: string;
}

/** `upgrade`: upgrades Talos to a version on named machines, a rack, a pool or all machines. */
export function upgradeCommand(program: Command, shell: Shell): void {
  const command = program
    .command("upgrade")
    .description("upgrade Talos to the declared version or to another, on named machines, a rack, a pool, or all")
    .argument("[machines...]", "handled one at a time; stops at the first failure")
    .option("--pool <pool>", "every machine of a pool, starting with a canary of each hardware profile")
    .option("--rack <rack>", "every machine in this rack, as if you listed their names")
    .option("--yes", "with --rack: do not ask for confirmation")
    .option("--all", "every machine")
    .option("--rollout", "upgrade the named machines like a pool: one approval, canaries first")
    .option("--to <version>", "the version, such as v1.13.9 (default: the declared one)")
    .option("--cold", "restart through the firmware instead of by kexec, as canaries always do")
    .option("--now", "do not wait for the end of quiet hours")
    .option("--confirm <machine>", "for one machine, repeat its name; required if it runs Lightsout or is the only control plane");
  addSendOptions(command).action(
    shell.action(async (names: readonly string[], { pool, all, to, cold, confirm, now, rollout, ...rest }: Options) => {
      const [machine] = names;
      if (to === undefined) refuseVersionAsName(names);
      if ([machine, rest.rack, pool, all].filter((one) => one !== undefined).length !== 1) {
        throw new Failure("usage", "Specify what to upgrade", {
          hint: "Use exactly one of: machine names, --rack <rack>, --pool <pool> or --all",
        });
      }
      const version = to === undefined ? undefined : readVersion(to, "v1.13.9");
      const goal = version === undefined ? "" : ` to ${version}`;
      if (rollout && rest.rack !== undefined)
        throw new Failure("usage", "--rollout cannot be used with --rack", { hint: "Specify machine names, or use --pool <pool>" });
      if (!rollout && (names.length > 1 || rest.rack !== undefined)) {
        return sendToEach(shell, names, { what: "upgrade", type: "upgrade-requested", data: { version, cold, confirm, now } }, rest);
      }
      if (!rollout && machine !== undefined) {
        const data = { machine: readMachine(machine), version, cold, confirm, now };
        return send(shell, `upgrade ${machine}${goal}`, { type: "upgrade-requested", data }, rest);
      }
      if (confirm !== undefined)
        throw new Failure("usage", "--confirm is for one machine, and cannot be used with --rollout, --pool or --all", {
          hint: `lightsout upgrade ${shellWord(confirm)} --confirm ${shellWord(confirm)}`,
        });
      const asks = "If several machines need the upgrade, the run shows their order and asks for approval";
      const machines = machine === undefined ? undefined : names.map(readMachine);
      return send(
        shell,
        `upgrade of ${machines?.join(", ") ?? (pool === undefined ? "all machines" : `the pool ${pool}`)}${goal}`,
        { type: "rollout-requested", data: { pool, machines, version, cold, now } },
        { ...rest, asks },
      );
    }),
  );
}

function refuseVersionAsName(names: readonly string[]): void {
  const version = names.find((name) => /^v?\d+\.\d+(\.\d+(-.+)?)?$/.test(name));
  if (version) throw new Failure("usage", `${version} is a version, not a machine`, { hint: `Use --to ${shellWord(version)}` });
}
