import type { Command } from "commander";
import type { Snapshot } from "#adapters/operator/port.ts";
import { table } from "../layout.ts";
import { addSendOptions, type SendOptions, send } from "../orders.ts";
import type { Shell } from "../shell.ts";

/** `snapshot` takes a snapshot of etcd; `snapshots` lists those that are kept. */
export function snapshotCommands(program: Command, shell: Shell): void {
  addSendOptions(program.command("snapshot").description("take and store an etcd snapshot")).action(
    shell.action(async (given: SendOptions) => send(shell, "snapshot of etcd", { type: "etcd-snapshot-requested", data: {} }, given)),
  );
  program
    .command("snapshots")
    .description("list the stored etcd snapshots, newest first")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ snapshots: Snapshot[] }>("/v1/snapshots");
        shell.show(answer, () =>
          answer.snapshots.length === 0 ? ["No snapshots"] : table(["NAME", "TAKEN", "BYTES", "WHERE"], answer.snapshots.map(row)),
        );
        return "ok";
      }),
    );
}

const row = ({ at, bytes, name, where }: Snapshot) => [name, at, String(bytes), where];
