import { minuteMs, podBlocked, type RuntimeContext, stableId } from "#events";
import type { PlannedMove } from "../planner/room.ts";

/** Starts `make-room` for each move that is ready. The event's id lets the store drop repeats within a minute, while the run begins. */
export async function requestMoves({ bus, clock, site }: RuntimeContext, moves: readonly PlannedMove[]): Promise<void> {
  for (const move of moves.filter(({ isReady }) => isReady)) {
    const data = { machine: move.machine, pod: move.pod.name, evicts: move.evicts.map(({ name }) => name) };
    const id = stableId("make-room", JSON.stringify(data), Math.floor(clock.now() / minuteMs));
    await bus.publish(podBlocked, data, { id, source: `lightsout/${site}/scaler` });
  }
}
