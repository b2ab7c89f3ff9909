import type { Command } from "commander";
import type { Outage } from "#adapters/operator/port.ts";
import { type Accepted, showAccepted, showPlan } from "../accepted.ts";
import { Failure } from "../failure.ts";
import { type Line, table } from "../layout.ts";
import { addSendOptions, type SendOptions } from "../orders.ts";
import { chooseMachines, type GroupOptions, readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { between, paint } from "../text.ts";

interface Options extends SendOptions, GroupOptions {
  readonly all?: boolean;
  readonly confirm?: string;
}

/** `recover`: shows which machines are lost and what they have in common, or recovers some at a person's request. */
export function recoverCommand(program: Command, shell: Shell): void {
  const command = program
    .command("recover")
    .description(
      "list unresponsive machines and what they have in common, or recover them, even during a mass failure or with the budget used up",
    )
    .argument("[machines...]", "recovered one at a time in this order; stops at the first failure")
    .option("--all", "all unresponsive machines")
    .option("--pool <pool>", "the unresponsive machines in this pool")
    .option("--rack <rack>", "the unresponsive machines in this rack")
    .option("--confirm <machine>", "repeat the machine's name; required if it runs Lightsout");
  addSendOptions(command).action(
    shell.action(async (given: string[], { all = false, guards, plan, wait, confirm, reason, ...group }: Options) => {
      if (all && given.length > 0)
        throw new Failure("usage", "--all and machine names cannot be used together", { hint: "Use only one of them" });
      const among = (group.pool ?? group.rack) === undefined ? undefined : new Set(await chooseMachines(shell, given, group));
      const machines = all || among ? (await lostNow(shell)).filter((name) => among?.has(name) ?? true) : given.map(readMachine);
      if (machines.length === 0) {
        const none = `No machine${among ? " there" : ""} is down: there is nothing to recover`;
        if (all || among) throw new Failure("failed", none, { hint: "`lightsout machines` shows them all" });
        const outage = await shell.client.get<Outage>("/v1/outage");
        shell.show(outage, () => linesOf(outage));
        return "ok";
      }
      const body = { machines, confirm, reason };
      if (plan) return showPlan(shell, await shell.client.post("/v1/recover?plan=true", body), { guards });
      return showAccepted(shell, `recover ${machines.join(", ")}`, await shell.client.post<Accepted>("/v1/recover", body), { wait });
    }),
  );
}

const lostNow = async (shell: Shell): Promise<string[]> =>
  (await shell.client.get<Outage>("/v1/outage")).lost.map(({ machine }) => machine);

function linesOf({ common, lost, now, of, storms }: Outage): Line[] {
  const stormy = storms.map((group) => paint("red", `Automatic recovery is paused: too many machines of ${group} failed at the same time`));
  const [first] = lost;
  if (!first) return [...stormy, `No machine is down (${of} should be on)`];
  const silent = lost.find(({ sick }) => sick === undefined);
  const answering = lost.find(({ sick }) => sick !== undefined);
  return [
    ...stormy,
    `${lost.length} of ${of} machines that should be on are down`,
    ...common.map((one) => `  ${one.lost} of them share ${one.what} (${one.of} machines in total)`),
    "",
    ...table(
      ["MACHINE", "LOST FOR", "STATE"],
      lost.map(({ machine, sick, since, state }) => [
        machine,
        since && between(since, now),
        sick === undefined ? state : `unhealthy: ${sick}`,
      ]),
    ),
    "",
    ...(silent ? [`To recover one anyway: lightsout recover ${silent.machine}`] : []),
    ...(answering
      ? [`Recovery does not fix a machine that responds but is unhealthy. For the next step: lightsout why ${answering.machine}`]
      : []),
    `To exclude a machine from recovery and from this count: lightsout hold ${first.machine} --for 1d --reason "out of service"`,
    ...(lost.length > 1 && !answering ? ["To recover all in turn, stopping at the first failure: lightsout recover --all"] : []),
  ];
}
