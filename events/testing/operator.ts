// The operator of a test, who answers approval requests and notices a parked child run.

import { approvalDecided, approvalRequested } from "../catalogue/approval.ts";
import { runParked } from "../catalogue/run.ts";
import { isEventOf } from "../catalogue/shadowing.ts";
import { hypervisorApproval } from "../runs/named-approval.ts";
import { createRuns } from "../runs/runs.ts";
import type { BaseContext } from "../runtime/context.ts";
import type { Stop } from "../store/store.ts";

/** The answer to every approval request, or a function that gets each question. With `undefined`, nobody answers. */
export type TestApproval = boolean | ((question: string) => boolean | undefined);

export interface TestOperator {
  readonly questions: readonly string[];
  /** Why a run has parked since the first `step.invoke`. Its caller would wait for days, unless the test resumes it in `meanwhile`. */
  parkedChild(): string | undefined;
  readonly stop: Stop;
}

export async function startTestOperator(
  { bus, store }: Pick<BaseContext, "bus" | "store">,
  { approve, meanwhile }: { readonly approve?: TestApproval; readonly meanwhile?: unknown },
): Promise<TestOperator> {
  const questions: string[] = [];
  const runs = createRuns(store);
  let hasInvoked = false;
  let parked: string | undefined;
  const stop = await bus.follow(await bus.position(), ({ event }) => {
    hasInvoked ||= event.lsinvoked !== undefined;
    if (hasInvoked && !meanwhile && isEventOf(runParked, event)) parked = runParked.schema.parse(event.data).reason;
    if (!isEventOf(approvalRequested, event)) return;
    const { ask, digest, nonce, run, step } = approvalRequested.schema.parse(event.data);
    questions.push(ask);
    const answer = typeof approve === "function" ? approve(ask) : approve;
    if (answer === undefined) return;
    const send = (named: { confirm?: string | undefined } = {}): Promise<unknown> =>
      bus.publish(approvalDecided, { run, step, nonce, digest, approve: answer, ...named }, { id: nonce, source: "test", actor: "tester" });
    if (step === hypervisorApproval) void runs.get(run).then((summary) => send({ confirm: summary?.key }));
    else void send();
  });
  return { questions, parkedChild: () => parked, stop };
}
