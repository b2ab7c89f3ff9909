import { createContext, runInContext } from "node:vm";
import type { Device } from "../../../scheduling/port.ts";
import { field } from "../json.ts";
import { compile, type Program } from "./cel.ts";

interface Selector {
  readonly program: Program | undefined;
  readonly answers: WeakMap<Device, boolean>;
  /** The processor time that it may still use. Each device adds `perDeviceMs`. Once it is used up, it matches no further device. */
  creditMs: number;
}

const maxSelectors = 2000;
const maxCreditMs = 250;
const perDeviceMs = 2;
const selectors = new Map<string, Selector>();
let context: { work?: () => boolean } | undefined;

/** Implements `Scheduling.selects`. Anybody who can create a pod can write a selector, so its time is limited. */
export function selects(expression: string, device: Device): boolean {
  let selector = selectors.get(expression);
  if (!selector) {
    if (selectors.size >= maxSelectors) selectors.delete(selectors.keys().next().value ?? "");
    selector = { program: compile(expression), answers: new WeakMap(), creditMs: maxCreditMs };
    selectors.set(expression, selector);
  }
  const answer = selector.answers.get(device) ?? evaluate(selector, device);
  selector.answers.set(device, answer);
  return answer;
}

function evaluate(selector: Selector, device: Device): boolean {
  const { program } = selector;
  if (!program?.canBeSlow) return program?.run(device) ?? false;
  // `vm` is used only for its timeout, which also interrupts a regular expression.
  context ??= createContext({});
  context.work = () => program.run(device);
  while (selector.creditMs > 0) {
    const before = process.threadCpuUsage();
    try {
      return runInContext("work()", context, { timeout: 100 }) === true;
    } catch (error) {
      // On a busy host a harmless selector can time out too. It has used no credit then, and is tried again.
      if (field(error, "code") !== "ERR_SCRIPT_EXECUTION_TIMEOUT") return false;
    } finally {
      const { system, user } = process.threadCpuUsage(before);
      selector.creditMs = Math.min(maxCreditMs, selector.creditMs + perDeviceMs - (system + user) / 1000);
    }
  }
  return false;
}
