// Questions about a stored entry. A site's own entries, and those of earlier releases, have only text, so the fallbacks are here.
import { commandText, lightsout, type Verb } from "./command.ts";
import type { NewEntry } from "./list.ts";

/** The kind of an entry. If it states none, that is the first part of its id. */
export const kindOfEntry = ({ id, kind }: Pick<NewEntry, "id" | "kind">): string => kind ?? id.split("/", 1)[0] ?? id;

/** Whether the entry offers this command. */
export const offersCommand = ({ actions, commands }: NewEntry, verb: Verb, target: string): boolean =>
  actions?.some((action) => action.verb === verb && action.target === target) ?? commands.includes(commandText(lightsout(verb, target)));
