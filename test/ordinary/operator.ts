// The operator of the tables, who sees only the phone.
import type { Message } from "#adapters/chat/port.ts";
import { cannotBeCut } from "#functions/shared/rules/ways.ts";
import { follow, manualStepOf, prepareWake, type Workplace } from "./follow.ts";
import type { Hardware } from "./hardware.ts";
import { minutes, type OrdinaryRig, onCall } from "./rig.ts";

const answersAfterMs = 5 * minutes;

/** These lists grow while the operator works. */
export interface OperatorLog {
  /** Manual work, commands and buttons. Looking does not count. */
  readonly actions: string[];
  /** The verbs of the commands and buttons among them. */
  readonly answers: string[];
  /** The suggested commands that failed, with their output. */
  readonly refusals: string[];
}

const approvalOf = ({ buttons }: Message) => buttons.find(({ does }) => does === "approve" || does === "cold-start");

/** Follows each piece of advice once. */
export function startOperator(
  { box, clock, hypervisors, lightsout, note, phones, type, world }: OrdinaryRig,
  failed: readonly Hardware[],
): OperatorLog {
  const log: OperatorLog = { actions: [], answers: [], refusals: [] };
  const record = (action: string, answer?: string) => {
    log.actions.push(action);
    if (answer) log.answers.push(answer);
    note(`operator: ${action}`);
  };
  const workplace: Workplace = {
    clock,
    world,
    store: lightsout.worker.runtime.store,
    hardwareOf(machine) {
      const hardware = failed.find((one) => one.box.name === (hypervisors.silentHostOf(machine) ?? machine));
      if (!hardware) throw new Error(`The advice asks for manual work on ${machine}, which has not failed`);
      return hardware;
    },
    onWork: (machine, work) => record(`${work} ${machine}`),
    async type({ action, readOnly, text }) {
      if (!readOnly) record(text, action?.verb);
      const result = await type(text);
      if (result?.exit) log.refusals.push(`${text}: ${result.out}`);
    },
  };
  const answer = async (message: Message) => {
    const { advice = [] } = message;
    const approval = approvalOf(message);
    const answered = log.answers.length;
    // The operator checks the machines of a mass failure, and overrides the pause for a dead one.
    const override = advice.find((one) => one.is === "command" && one.action?.verb === "recover" && one.action.target);
    if (override && manualStepOf(advice)?.code === "other" && workplace.hardwareOf(override.action.target).isDead())
      await workplace.type(override);
    // A wake is less work than a manual fence, so it is tried once on a machine that is off.
    else if (!(approval && cannotBeCut(box.facts) && box.power() === "off" && !log.answers.includes("approve")))
      await follow(advice, workplace);
    if (!approval || log.answers.slice(answered).includes("attest") || !(await prepareWake(box.name, workplace))) return;
    record(approval.label, approval.does);
    await phones.press(onCall, message, approval.label);
  };

  const followed = new Set<string>();
  const keyOf = (message: Message) => JSON.stringify([message.id, message.advice, approvalOf(message)]);
  const next = () => phones.of(onCall).findLast((one) => !one.over && one.severity !== "news" && !followed.has(keyOf(one)));
  const watchPhone = async () => {
    for (;;) {
      while (!next()) await clock.sleep(10_000);
      await clock.sleep(answersAfterMs);
      for (let message = next(); message; message = next()) {
        followed.add(keyOf(message));
        await answer(message);
        // The operator looks at the phone again a minute after each answer.
        await clock.sleep(minutes);
      }
    }
  };
  void watchPhone();
  return log;
}
