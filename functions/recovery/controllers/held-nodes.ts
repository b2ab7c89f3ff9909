import type { NodeView, Picture } from "#adapters/cluster/port.ts";
import { canonical, oneAtATime, type Settings } from "#events";

/** Saves the holds that operators set on Nodes, so that they are known while the cluster does not answer. */
export function createHeldNodes(settings: Settings): (picture: Picture) => Promise<void> | undefined {
  let kept: string | undefined;
  const inTurn = oneAtATime();
  let waiting = 0;

  const keep = async ({ nodes, reachable }: Picture) => {
    const holds: [string, NonNullable<NodeView["hold"]>][] = [];
    for (const { hold, machine } of nodes) if (machine !== undefined && hold !== undefined) holds.push([machine, hold]);
    // Releasing a machine while the cluster is unreachable deletes its saved hold. So save all holds again once the cluster answers.
    const now = reachable ? canonical(holds) : undefined;
    if (now === kept) return;
    // If the write fails, the next picture tries again.
    kept = undefined;
    if (now !== undefined) await settings.keepNodeHolds(new Map(holds));
    kept = now;
  };

  return (picture) => {
    // Fast path: almost always, no Node has a hold and none is saved.
    const hasNoNews = waiting === 0 && kept === canonical([]) && picture.reachable && picture.changed.every(({ hold }) => !hold);
    if (hasNoNews) return undefined;
    waiting += 1;
    const next = () =>
      keep(picture).finally(() => {
        waiting -= 1;
      });
    return inTurn(next);
  };
}
