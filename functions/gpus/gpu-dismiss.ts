import { gpuFaultsDismissed, openFaults } from "#events";
import { defineRunbook } from "../shared/define/runbook.ts";

/** Close a machine's open GPU faults on request. A new error opens a new fault. */
export default defineRunbook(
  { id: "gpu-dismiss", on: gpuFaultsDismissed, traits: { operation: "a dismissal of GPU faults", startsRuns: false }, timeout: "5m" },
  async ({ event, step, ports }) => {
    const { machine, reason } = event.data;
    const ids = await step.read("find its open faults", async () => openFaults(await ports.gpus.of(machine)).map(({ id }) => id));
    const why = `${event.lsactor ?? "a person"} dismissed it${reason ? `: ${reason}` : ""}`;
    await step.run("end them", () => ports.gpus.end(machine, ids, { how: "dismissed", why }));
    return ids.length === 0
      ? `${machine} has no open fault`
      : `ended ${ids.length === 1 ? "1 fault" : `${ids.length} faults`} of ${machine}`;
  },
);
