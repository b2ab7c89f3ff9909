import { type Fields, fields, link } from "../fields.ts";
import type { FirmwareTask } from "../firmware/port.ts";
import type { Client } from "./client.ts";
import type { Service } from "./discovery.ts";
import { listTasks, type TaskSource } from "./firmware/task-list.ts";
import { hasState, updateWords } from "./firmware/task-state.ts";
import { optional } from "./optional.ts";
import { createResources } from "./resources.ts";

/** The names of the firmware updates that are running, or staged for the next boot. */
export interface Updates {
  readonly running: string | undefined;
  readonly staged: string | undefined;
  /** The state of the update service, for evidence. */
  readonly state: string | undefined;
  /** A resource failed, as it does while the BMC restarts. */
  readonly isIncomplete?: boolean;
}

/** The quick reading that a power cut waits for. A resource that the BMC lacks or denies reports no update. */
export async function readUpdates(client: Client, service: Service, system: Fields, signal?: AbortSignal): Promise<Updates> {
  const read = optional(client, signal);
  const source: TaskSource = {
    isQuick: true,
    one: read.one,
    inventory: createResources(client, service.expand, signal),
    async members(path) {
      const { members } = await read.listed(service.expand ? `${path}?${service.expand}` : path);
      const found = members.filter(hasState).map((member) => fields(member));
      const linked = members.flatMap((member) => (hasState(member) ? [] : (link(member) ?? [])));
      for (const member of source.newest(linked)) found.push(await read.one(member));
      return found;
    },
    // BMCs list the newest first or last.
    newest: (paths) => [...new Set([...paths.slice(0, 2), ...paths.slice(-8)])],
  };
  const { state, tasks } = await listTasks(source, service, system);
  const updates = tasks.filter(mayFlash);
  return {
    running: updates.find((task) => task.state === "running" && !task.isQueued)?.name,
    staged: updates.find((task) => task.state === "staged" || task.isQueued)?.name,
    state,
    isIncomplete: read.isIncomplete(),
  };
}

/** An imported configuration profile can update firmware too. */
const mayFlash = ({ kind, name, raw }: FirmwareTask): boolean => kind === "update" || updateWords.test(`${name} ${raw}`);
