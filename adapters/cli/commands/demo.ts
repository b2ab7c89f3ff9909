import { Argument, type Command, Option } from "commander";
import { Failure } from "../failure.ts";
import type { DemoAsked, Shell } from "../shell.ts";

type Flags = Pick<DemoAsked, "store"> & { readonly fault?: "rollback"; readonly once?: boolean };

/** `demo`: starts the lab, a simulated rack, and shows on it how a lost machine is recovered, or an upgrade, a rebuild or a bootstrap. */
export function demoCommand(program: Command, shell: Shell): void {
  program
    .command("demo")
    .description("start the lab: simulated machines, one of which is lost and recovered; it keeps running so that you can look around")
    .addArgument(new Argument("[story]", "show this instead, then exit").choices(["upgrade", "rebuild", "bootstrap"]))
    .option("--once", "exit when the machine is back; --json does the same")
    .option("--store <url>", "the event store, such as nats://127.0.0.1:4222 (default: one in this process)")
    .addOption(new Option("--fault <fault>", "for the upgrade: the new version does not start").choices(["rollback"]))
    .action(
      shell.action((story: DemoAsked["story"], { fault, once, store }: Flags) => {
        if (fault !== undefined && story !== "upgrade")
          throw new Failure("usage", `--fault ${fault} works only with the upgrade`, { hint: `lightsout demo upgrade --fault ${fault}` });
        return shell.hooks.demo({
          json: shell.json,
          once: once === true || shell.json || story !== undefined,
          ...(story !== undefined && { story }),
          ...(store !== undefined && { store }),
          ...(fault !== undefined && { rollback: true }),
        });
      }),
    );
}
