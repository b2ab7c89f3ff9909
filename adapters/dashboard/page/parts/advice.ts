import type { Suggestion } from "#events";
import { coldStart, type Order, orders, release, unfreeze } from "../orders.ts";
import { joined } from "../words.ts";
import type { View } from "./marks.ts";
import { orderButton } from "./order.ts";

type Command = Extract<Suggestion, { is: "command" }>;
type Verb = NonNullable<Command["action"]>["verb"];

/** The dialog that does the same as a command of the CLI. */
const dialogs: Readonly<Partial<Record<Verb, Order>>> = {
  attest: orders.attest,
  "cold-start": coldStart,
  hold: orders.hold,
  install: orders.install,
  "power cycle": orders.cycle,
  "power off": orders.off,
  "power on": orders.on,
  rebuild: orders.rebuild,
  recover: orders.recover,
  release: orders.release,
  "release pool": release("pool"),
  "release rack": release("rack"),
  repair: orders.repair,
  revive: orders.revive,
  unfreeze,
  wake: orders.wake,
};

/** The suggested commands that change something, the best first. */
export const nextCommands = (advice: readonly Suggestion[] = []): Command[] =>
  advice.filter((suggestion) => suggestion.is === "command").filter(({ readOnly }) => !readOnly);

/** Fills a command's flags into the dialog. Returns nothing if an argument has no field, because the dialog would do something else. */
function withArguments(order: Order, [flag, ...rest]: readonly string[]): Order | undefined {
  if (flag === undefined) return order;
  const field = order.fields.find(({ name }) => flag === `--${name}`);
  const preset = field?.type === "checkbox" || rest.shift();
  if (!field || !preset) return undefined;
  // Only the operator may repeat a machine's name.
  const filled = field.name === "confirm" ? field : { ...field, preset };
  return withArguments({ ...order, fields: order.fields.map((one) => (one === field ? filled : one)) }, rest);
}

/** The button that opens the dialog of a suggested command. Nothing for a viewer, or if only the CLI has the command. */
export function actionButton({ action }: Command, style: string, namesTarget = false): View {
  if (!action) return undefined;
  const { args = [], target = "", verb } = action;
  const dialog = dialogs[verb];
  const fitsTarget = verb === "cold-start" || verb === "unfreeze" ? target === "" : /^\w/.test(target);
  const flags = verb === "attest" && args[0] === "off" ? args.slice(1) : args;
  const order = dialog && fitsTarget && withArguments(dialog, flags);
  return order && orderButton(order, [target], style, joined([order.label, namesTarget && target], " "));
}
