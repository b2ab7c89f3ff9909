import { randomUUID } from "node:crypto";
import { resultOf, type Transcript } from "#adapters/power/transcript.ts";
import { present } from "#plain";
import { segment } from "./client.ts";
import { type DrillFlags, drillData, followDrill } from "./drills.ts";
import { type Exit, Failure } from "./failure.ts";
import { chooseMachines } from "./scope.ts";
import type { Shell } from "./shell.ts";
import { paint } from "./text.ts";
import { requireNewFile, writeTranscript } from "./transcript-file.ts";

const noRequests =
  "the transcript has no power request. The drill did not switch the machine through its BMC, or another Lightsout instance ran it.";

/** Drills one machine while the server records its BMC. The transcript is written however the drill ends. */
export async function drillWithTranscript(shell: Shell, names: readonly string[], file: string, options: DrillFlags): Promise<Exit> {
  const { plan, pool, rack, reason } = options;
  if (names.length !== 1 || plan || (pool ?? rack) !== undefined) {
    throw new Failure("usage", "--transcript takes the name of one machine, and no pool, rack or --plan", {
      hint: "For example: lightsout drill <machine> --transcript bmc.json",
    });
  }
  requireNewFile(file);
  const [machine = ""] = await chooseMachines(shell, names, {});
  const [path, id] = [`/v1/machines/${segment(machine)}/transcript`, randomUUID()];
  shell.say(`Reading the BMC of ${machine}. The transcript is written when the drill ends, so keep this command running.`);
  // The server waits before it answers that it is not ready.
  while (!(await shell.client.post<{ ready: boolean }>(path, { id })).ready);

  const end = (): Promise<Transcript> => shell.client.post<Transcript>(`${path}/end`, { id });
  const event = { type: "drill-requested", data: present({ machine, ...drillData(options), reason }) };
  const ended = await followDrill(shell, event, options).catch(async (error: unknown) => {
    await end().catch(() => undefined);
    throw error;
  });
  const transcript = await end();
  const written = writeTranscript(file, transcript);
  const hasRequests = (["power-on", "graceful-off", "force-off"] as const).some(
    (check) => resultOf(transcript.steps, check) !== "not-tried",
  );
  shell.show({ run: ended.summary.run, exit: ended.exit, file, hasRequests }, () => [
    ...(hasRequests ? [] : [`${paint("yellow", "Warning:")} ${noRequests}`]),
    ...written,
  ]);
  return ended.exit;
}
