// The operator of planned work, who reads the plan of a command, types the command and approves its requests.
import type { PlannedRun } from "#adapters/operator/port.ts";
import type { Fact } from "#events";
import { minutes, type OrdinaryRig, runToEnd } from "./rig.ts";

export type Question = Extract<Fact, { is: "asked" }>;

export interface Owner {
  /** Returns `ok`, or how else the run ended. */
  order(functionId: string, command: string): Promise<string>;
  /** What happened although the plan did not say so. */
  readonly surprises: string[];
  /** The reasons of the commands that were refused before any approval, as their plans had said. */
  readonly refusals: string[];
}

/** A plan announces a request with a step of the same name, or with a drain that names the pods that it would ask about. */
function isAnnounced({ ask, step }: Question, { steps }: PlannedRun): boolean {
  if (steps.some((planned) => planned.step === step)) return true;
  const announced = steps.map(({ says = "" }) => says.split("cannot move ")[1] ?? "").join();
  const pods = ask.match(/[\w-]+\/[\w-]+/g) ?? [];
  return step === "go on with these pods" && pods.length > 0 && pods.every((pod) => announced.includes(pod));
}

/** @param questions grows with each approval request of any run */
export function createOwner(rig: OrdinaryRig, questions: readonly Question[]): Owner {
  const surprises: string[] = [];
  const refusals: string[] = [];
  const order: Owner["order"] = async (functionId, command) => {
    const { out } = await rig.lightsout.type(`lightsout ${command} --plan --json`, 3 * minutes);
    const [plan]: PlannedRun[] = JSON.parse(out).plan;
    const before = questions.length;
    const end = await runToEnd(rig, functionId, command);
    const asked = questions.slice(before);
    const isRepeated = (question: Question) => asked.find(({ step }) => step === question.step) !== question;
    surprises.push(...asked.filter((one) => isRepeated(one) || !isAnnounced(one, plan)).map(({ ask }) => `not announced: ${ask}`));
    if (end === "ok" && plan.stops) surprises.push(`the plan stopped: ${plan.stops}`);
    if (end.startsWith("refused") && plan.stops && asked.length === 0) refusals.push(end);
    return end;
  };
  return { order, surprises, refusals };
}
