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
      "show which machines are lost and what they have in common; or recover machines, even during a storm or with the budget used up",
    )
    .argument("[machines...]", "one at a time, in this order, until one fails")
    .option("--all", "all machines that are lost now")
    .option("--pool <pool>", "the machines of this pool that are lost now")
    .option("--rack <rack>", "the machines in this rack that are lost now")
    .option("--confirm <machine>", "the machine's name again; needed for one that runs Lightsout");
  addSendOptions(command).action(
    shell.action(async (given: string[], { all = false, guards, plan, wait, confirm, reason, ...group }: Options) => {
      if (all && given.length > 0) throw new Failure("usage", "--all and names contradict each other", { hint: "Give one of them" });
      const among = (group.pool ?? group.rack) === undefined ? undefined : new Set(await chooseMachines(shell, given, group));
      const machines = all || among ? (await lostNow(shell)).filter((name) => among?.has(name) ?? true) : given.map(readMachine);
      if (machines.length === 0) {
        const none = `No machine${among ? " there" : ""} is lost: there is nothing to recover`;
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
  const stormy = storms.map((group) =>
    paint("red", `Too many machines of ${group} are lost at once, or were a moment ago: no recovery begins`),
  );
  const [first] = lost;
  if (!first) return [...stormy, `None of the ${of} machines that should be on is lost`];
  const silent = lost.find(({ sick }) => sick === undefined);
  const answering = lost.find(({ sick }) => sick !== undefined);
  return [
    ...stormy,
    `${lost.length} of ${of} machines that should be on are lost`,
    ...common.map((one) => `  ${one.lost} of them share ${one.what}, which has ${one.of}`),
    "",
    ...table(
      ["MACHINE", "LOST FOR", "STATE"],
      lost.map(({ machine, sick, since, state }) => [machine, since && between(since, now), sick === undefined ? state : `sick: ${sick}`]),
    ),
    "",
    ...(silent ? [`To recover one anyway: lightsout recover ${silent.machine}`] : []),
    ...(answering ? [`No recovery helps a sick machine. To see what does: lightsout why ${answering.machine}`] : []),
    `To leave one alone, so that it no longer counts: lightsout hold ${first.machine} --reason "out of service"`,
    ...(lost.length > 1 && !answering ? ["To recover all, one at a time, until one fails: lightsout recover --all"] : []),
  ];
}
