import { Argument, type Command } from "commander";
import { Failure } from "../failure.ts";
import { type FlashOptions, interruptFlashOption, requireOneFlash } from "../interrupt-flash.ts";
import { addSelectOptions, addSendOptions, type SelectOptions, type SendOptions, sendToEach } from "../orders.ts";
import type { Shell } from "../shell.ts";

const types = { on: "power-on-requested", off: "power-off-requested", cycle: "power-cycle" } as const;

type Options = SendOptions &
  SelectOptions &
  FlashOptions & { readonly hard?: boolean; readonly fence?: boolean; readonly confirm?: string };

/** `power`: switches machines on or off, or off and on again. All guards apply. */
export function powerCommand(program: Command, shell: Shell): void {
  const command = program
    .command("power")
    .description("power machines on or off, or power-cycle them; all guards apply")
    .addArgument(new Argument("<action>", "cycle powers off, then on").choices(Object.keys(types)))
    .argument("[machines...]", "handled one at a time; stops at the first failure")
    .option("--hard", "force the power off, even while the cluster is down (default: graceful shutdown)")
    .option("--fence", "with off: force the power off, and release the machine's pods and volumes")
    .option(
      "--confirm <machine>",
      "repeat the machine's name; required if it runs Lightsout, would be left half installed, may be needed by etcd, or has old etcd data",
    )
    .addOption(interruptFlashOption());
  addSelectOptions(addSendOptions(command)).action(
    shell.action(async (action: keyof typeof types, names: readonly string[], options: Options) => {
      const { confirm, fence, hard, interruptFlash, ...given } = options;
      if (action !== "off" && fence) throw new Failure("usage", "--fence applies only to `off`", { hint: "Remove the option" });
      if (action === "on" && hard) throw new Failure("usage", "--hard applies only to `off` and `cycle`", { hint: "Remove the option" });
      if (action === "on" && interruptFlash !== undefined)
        throw new Failure("usage", "--interrupt-flash applies only to `off` and `cycle`", { hint: "Remove the option" });
      requireOneFlash(interruptFlash, names, given);
      const data = { confirm, hard, interruptFlash, ...(fence && { fence }) };
      return sendToEach(shell, names, { what: `power ${action}`, type: types[action], data }, given);
    }),
  );
}
