import type { Cluster } from "#adapters/cluster/port.ts";
import {
  answerOrReason,
  bucketCopy,
  type Controller,
  groupByPlace,
  lightsout,
  type Problem,
  powerRecord,
  type RuntimeContext,
  recordChanges,
  resyncMs,
  shareOf,
  withRest,
} from "#events";
import type { Ports } from "../../shared/define/define.ts";
import { nodeChanges } from "../../shared/fleet/node-changes.ts";
import { createFlashes, flashRecord } from "../../shared/records/firmware.ts";
import { afterNode, type FlashRecord, flashOf, flashText } from "../../shared/rules/firmware/flash.ts";
import { maintenanceMarks } from "../../shared/rules/maintenance.ts";

const lastingMs = 60 * 60_000;
const silentMs = 4 * 60_000;
const atOnce = 16;

/**
 * Follows the known firmware updates until they end, and reports updates that take too long. Also reads the BMCs of Nodes in maintenance,
 * to notice a flash before the BMC stops answering. `activityController` reads the other BMCs.
 */
export function firmwareController(
  runtime: RuntimeContext,
  ports: Pick<Ports, "cluster" | "inventory" | "power">,
  observed: Pick<Cluster, "watch">,
): Controller {
  const { clock, picture, site, store } = runtime;
  const { cluster, inventory, power } = ports;
  const flashes = createFlashes(store, () => clock.now());
  const known = async (): Promise<FlashRecord[]> => flashRecord.allIn(await bucketCopy(picture, "seen"));
  const hasBmc = (machine: string): boolean => inventory.has(machine) && inventory.machine(machine).bmc !== undefined;

  return withRest(
    { clock, inputs: [nodeChanges(observed), recordChanges(picture, { seen: flashRecord.isKey })] },
    {
      name: "firmware",
      task: "follow firmware updates",
      runsOn: "share",
      everyMs: 2 * 60_000,
      async reconcile({ each, signal }): Promise<number | undefined> {
        const seen = cluster.seen();
        const nodes = seen?.reachable ? seen.nodes : [];
        const inMaintenance = nodes.flatMap((node) => (maintenanceMarks(node, site).length > 0 && node.machine) || []);
        const machines = new Set([...(await known()).map(({ machine }) => machine), ...inMaintenance.filter(hasBmc)]);
        if (machines.size === 0) return resyncMs;
        const share = await shareOf(runtime.worker(), store);
        const nodeOf = new Map(nodes.map((node) => [node.machine, node]));
        const seenAt = clock.now();
        await each([...machines].filter(share.isMine), atOnce, async (machine) => {
          // Delete the record only when the instances agree, because another Lightsout instance may still have this machine in its
          // inventory.
          if (!hasBmc(machine)) return share.isAgreed ? flashes.change(machine, () => ({ machine })) : undefined;
          await flashes.change(machine, (record) =>
            (record.boot?.since ?? 0) < seenAt ? afterNode(record, nodeOf.get(machine), seenAt) : record,
          );
          // Reading the activity updates the flash record. Errors are ignored, because the power controller reports a BMC that does not
          // answer.
          await answerOrReason(() => power.of(machine, "to-show").activity(signal));
        });
        return undefined;
      },
      async problems(): Promise<Problem[]> {
        const powers = await bucketCopy(picture, "seen");
        const lasting = (await known()).flatMap((record) => {
          const { machine } = record;
          const flash = flashOf(record);
          const silence = powerRecord.in(powers, machine)?.silent;
          // This problem replaces the usual one for an unresponsive BMC, which would advise disconnecting the power.
          const isSilent = silence !== undefined && clock.now() - Date.parse(silence.since) >= silentMs;
          if (!flash || !hasBmc(machine) || (!isSilent && clock.now() - flash.since < lastingMs)) return [];
          const why = `${machine}: ${flashText(record)}${silence ? `, and its BMC cannot be read: ${silence.why}` : ""}`;
          return { machine, why, since: new Date(flash.since).toISOString() };
        });
        return groupByPlace("firmware", "rack", lasting, (name) => inventory.machine(name)).map(({ first, who, ...group }) => ({
          ...group,
          severity: "normal",
          what: `${who} in an unfinished firmware update, which blocks shutdowns, restarts and recovery`,
          why: first.why,
          hands: "Check the update on the BMC or the console, and leave the power on while it makes progress",
          commands: [lightsout("why", first.machine)],
        }));
      },
    },
  );
}
