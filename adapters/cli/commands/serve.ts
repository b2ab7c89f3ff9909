import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import { useConfig } from "../config-choice.ts";
import { Failure } from "../failure.ts";
import { readLogLevel } from "../log-levels.ts";
import type { DemoOptions, Shell } from "../shell.ts";

/** `serve`: runs Lightsout. */
export function serveCommand(program: Command, shell: Shell): void {
  program
    .command("serve")
    .description("run Lightsout with a configuration")
    .option("--config <file>", "the configuration", "lightsout.yaml")
    .option(
      "--accept <id>",
      "use a machine list even though many known machines are missing from it; Lightsout shows the id when it refuses to start",
    )
    .option("--log-level <level>", "debug, info, warn or error (default: LIGHTSOUT_LOG_LEVEL, else info)")
    .action(
      shell.action(async ({ logLevel, ...asked }: { config: string; accept?: string; logLevel?: string }) => {
        const level = logLevel ?? shell.hooks.env.LIGHTSOUT_LOG_LEVEL;
        const forService = "Two instances would both act on the machines. To run the service instead: sudo systemctl start lightsout";
        await useConfig(shell, { given: asked.config, use: "store", forService });
        await shell.hooks.serve(level ? { ...asked, logLevel: readLogLevel(level) } : asked);
        return "ok";
      }),
    );
}

type Flags = Pick<DemoOptions, "all" | "fault" | "functions" | "nats" | "store"> & {
  readonly alert?: DemoOptions["alerts"];
  readonly once?: boolean;
  readonly stay?: boolean;
};

/** Adds the rule of one `--alert` to the earlier ones. */
function addAlertRule(given: string, rules: DemoOptions["alerts"]): DemoOptions["alerts"] {
  const [, name, event] = /^(.+)=([^=]+)$/.exec(given) ?? [];
  if (name === undefined || event === undefined)
    throw new InvalidArgumentError("Write an alert's name and an event: NicFlapping=nic-stuck");
  return { ...rules, [name]: event };
}

const storyOf = { rollback: "upgrade", boot: "scale", lemon: "gpu", deaf: "closet" } as const;

/** `demo`: starts the lab, a simulated rack, and shows on it how a lost machine is recovered, or another story. */
export function demoCommand(program: Command, shell: Shell): void {
  program
    .command("demo")
    .description("watch Lightsout recover a simulated machine; keeps running so that you can explore")
    .addArgument(
      new Argument("[story]", "run this story instead, then exit; the scale story keeps running").choices([
        "closet",
        "upgrade",
        "rebuild",
        "bootstrap",
        "scale",
        "people",
        "gpu",
        "functions",
        "lifecycle",
      ]),
    )
    .option("--all", "include bookkeeping steps")
    .option("--once", "exit when the story has ended; --json does the same")
    .addOption(new Option("--stay", "keep running when the story has ended, with the dashboard").conflicts("once"))
    .option("--functions <folder>", "load your own functions into the lab, and reload them when they change")
    .option("--alert <name=event>", "turn this alert into an event, like a rule in alertmanager.alerts; can be repeated", addAlertRule)
    .option("--nats [url]", "receive events and publish results over NATS; without a URL, start the nats-server on your PATH")
    .option("--store <url>", "the event store, such as nats://127.0.0.1:4222 (default: one in this process)")
    .addOption(
      new Option(
        "--fault <fault>",
        "inject a fault; rollback: the new Talos does not boot; boot: the first machine fails to wake; lemon: a GPU keeps failing; deaf: an AMT hangs",
      ).choices(Object.keys(storyOf)),
    )
    .addHelpText(
      "after",
      "\nThe demo listens on 127.0.0.1:7480. For another port, set LIGHTSOUT_LISTEN=127.0.0.1:7481 for the demo, and LIGHTSOUT_URL=http://127.0.0.1:7481 for other commands.",
    )
    .action(
      shell.action((story: DemoOptions["story"], { alert, all, fault, functions, nats, once, stay, store }: Flags) => {
        if (fault !== undefined && story !== storyOf[fault])
          throw new Failure("usage", `--fault ${fault} works only with the story ${storyOf[fault]}`, {
            hint: `lightsout demo ${storyOf[fault]} --fault ${fault}`,
          });
        if (functions !== undefined && story === "functions")
          throw new Failure("usage", "The functions story uses its own function", {
            hint: "To run yours: lightsout demo --functions <folder>",
          });
        if (nats !== undefined && (story !== undefined || once || shell.json))
          throw new Failure("usage", "--nats waits for your events, so it cannot be used with a story, --once or --json", {
            hint: "lightsout demo --nats",
          });
        if (stay && shell.json)
          throw new Failure("usage", "--json prints one result and exits, so it cannot be used with --stay", {
            hint: "Use only one of them",
          });
        return shell.hooks.demo({
          json: shell.json,
          ...(all && { all }),
          once: once === true || shell.json || (!stay && story !== undefined && story !== "scale"),
          ...(story !== undefined && { story }),
          ...(nats !== undefined && { nats }),
          ...(store !== undefined && { store }),
          ...(functions !== undefined && { functions }),
          ...(alert !== undefined && { alerts: alert }),
          ...(fault !== undefined && { fault }),
        });
      }),
    );
}
