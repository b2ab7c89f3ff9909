import type { Command } from "commander";
import { listed } from "#plain";
import { addPlanAndWait, addSendOptions, readVersion, type SendOptions, send } from "../orders.ts";
import { addGroupOptions, chooseMachines, type GroupOptions, readMachine } from "../scope.ts";
import type { Shell } from "../shell.ts";

/** Orders for the cluster as a whole: `bootstrap`, `cold-start`, `restore`, `kubernetes-upgrade` and `drift`. */
export function clusterCommands(program: Command, shell: Shell): void {
  addSendOptions(
    program.command("bootstrap").description("create a cluster from the machines: install them, start etcd once, wait until all are Ready"),
  ).action(
    shell.action(async (given: SendOptions) => {
      const asks = "The run lists every disk that it would write to, and asks for approval first";
      return send(shell, "bootstrap", { type: "bootstrap-requested", data: {} }, { ...given, asks });
    }),
  );

  addSendOptions(
    program.command("cold-start").description("bring everything back after a power failure: storage, then control planes, then workers"),
  ).action(
    shell.action(async (given: SendOptions) => {
      const asks = "The run shows the power-on order, and asks for approval first";
      return send(shell, "cold start", { type: "cold-start-requested", data: {} }, { ...given, asks });
    }),
  );

  addSendOptions(
    program
      .command("restore")
      .description("start etcd from a snapshot, on control planes that have no etcd data")
      .requiredOption("--machine <machine>", "the control plane that starts first")
      .requiredOption("--snapshot <name>", "a name from `lightsout snapshots`"),
  ).action(
    shell.action(async ({ machine: given, snapshot, ...rest }: SendOptions & { readonly machine: string; readonly snapshot: string }) => {
      const machine = readMachine(given);
      const asks = "The run shows the snapshot's age, and asks for approval first. Everything written since the snapshot will be lost";
      const event = { type: "etcd-restore-requested", data: { machine, snapshot } };
      return send(shell, `restore ${snapshot} on ${machine}`, event, { ...rest, asks });
    }),
  );

  addSendOptions(
    program
      .command("kubernetes-upgrade")
      .description("upgrade Kubernetes, component by component, to a patch or to the next minor version")
      .requiredOption("--to <version>", "such as v1.36.3")
      .option("--now", "do not wait for the end of quiet hours"),
  ).action(
    shell.action(async ({ to, now, ...rest }: SendOptions & { readonly to: string; readonly now?: boolean }) => {
      const version = readVersion(to, "v1.36.3");
      const asks = "The run shows the steps, and asks for approval first";
      return send(shell, `Kubernetes to ${version}`, { type: "kubernetes-upgrade-requested", data: { version, now } }, { ...rest, asks });
    }),
  );

  addPlanAndWait(
    addGroupOptions(
      program
        .command("drift")
        .description("compare the declared state with the running state; --wait prints the differences")
        .argument("[machines...]", "default: all"),
    ),
  ).action(
    shell.action(async (names: readonly string[], given: SendOptions & GroupOptions) => {
      const { pool, rack } = given;
      const type = "drift-check-requested";
      if (names.length === 0 && (pool ?? rack) === undefined) return send(shell, "drift check of all machines", { type, data: {} }, given);
      const machines = await chooseMachines(shell, names, given);
      const named = machines.length === 1 ? { machine: machines[0] } : { machines };
      return send(shell, `drift check of ${listed(machines)}`, { type, data: names.length === 0 ? { pool, rack } : named }, given);
    }),
  );
}
