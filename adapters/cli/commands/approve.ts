import type { Command } from "commander";
import type { Question, RunDetails } from "#adapters/operator/port.ts";
import { guardQuestionPrefix, isObject, shellWord } from "#plain";
import type { Accepted } from "../accepted.ts";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { findQuestion } from "../find-run.ts";
import { type Line, table } from "../layout.ts";
import { findRollout, rolloutLines } from "../rollout.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";
import { valueLines } from "../values.ts";

interface Options {
  readonly refuse?: boolean;
  readonly note?: string;
  readonly confirm?: string;
  readonly yes?: boolean;
}

/** `approve`: shows the exact plan and takes a person's decision on it. */
export function approveCommand(program: Command, shell: Shell): void {
  program
    .command("approve")
    .description("approve or decline a run that is waiting for you; shows the exact plan first")
    .argument("<run>", "a run id or its prefix, or a machine with one pending approval")
    .option("--refuse", "decline instead of approving")
    .option("--note <text>", "a note that is recorded with the decision")
    .option("--confirm <name>", "the hypervisor's name; needed to approve its recovery")
    .option("--yes", "approve without a prompt; needed if there is no terminal")
    .action(
      shell.action(async (given: string, { confirm, refuse = false, note, yes = false }: Options) => {
        if (refuse && yes) throw new Failure("usage", "--yes and --refuse cannot be used together", { hint: "Use only one of them" });
        const question = await findQuestion(shell, given);
        const rollout = (await findRollout(shell, question))?.rollout;
        const steps = refuse || shell.json ? [] : await stepLines(shell, question.run);
        const plan = planLines(question, steps.length > 0, rollout && ["", ...rolloutLines(rollout)]);
        shell.say(...questionLines(question), ...plan, ...steps);
        if (!refuse && question.confirm !== undefined && confirm !== question.confirm) {
          throw new Failure("usage", "This approval needs the hypervisor's name", {
            hint: `lightsout approve ${question.run} --confirm ${shellWord(question.confirm)}`,
          });
        }
        if (!refuse && !yes && !(await agrees(shell))) {
          shell.say("No decision was made. The request is still pending.");
          return "failed";
        }
        const { run, step, nonce, digest } = question;
        const skipsForceOff = yes && isObject(question.plan) && Reflect.get(question.plan, "forceOff") === "if-safe";
        if (skipsForceOff) shell.say("With --yes, the forced power-off is skipped. To include it, start the drill with --force-off.");
        const decision = {
          step,
          nonce,
          digest,
          approve: !refuse,
          ...(note === undefined ? {} : { note }),
          ...(confirm !== undefined && { confirm }),
          ...(!refuse && { unprompted: yes }),
        };
        const accepted = await shell.client.post<Accepted>(`/v1/runs/${segment(run)}/decide`, decision);
        shell.show({ ...accepted, question, approve: !refuse }, () => [
          `${refuse ? "Declined" : "Approved"}. Follow it with: lightsout show ${run} --follow`,
        ]);
        return "ok";
      }),
    );
}

const questionLines = ({ ask, from, function: name, machine, run, step, title = step, until }: Question): Line[] => [
  paint("bold", ask),
  `  run      ${run} (${name}${machine === undefined ? "" : ` for ${machine}`})`,
  `  step     ${title}`,
  `  asked    ${from}, until ${until}`,
];

/** The plan, or the table of a rollout instead. Its digest is shown only if no list of steps follows. */
export function planLines(question: Question, hasSteps: boolean, rollout?: readonly Line[]): Line[] {
  return [...(hasSteps ? [] : [`  plan     ${question.digest}`]), ...(rollout ?? valueLines(planDetails(question, hasSteps), 4))];
}

/** Fields of a plan that are meant for the runtime. The list of steps says in words what they mean. */
const internalFields = ["acts", "forceOff", "settles"];

/** A plan without the fields that the request and the list of steps already state. */
function planDetails({ plan, step }: Question, hasSteps: boolean): Question["plan"] {
  if (!isObject(plan) || Array.isArray(plan)) return plan;
  const stated = [...(step.startsWith(guardQuestionPrefix) ? ["function", "machine", "because"] : []), ...(hasSteps ? internalFields : [])];
  return Object.fromEntries(Object.entries(plan).filter(([field]) => !stated.includes(field)));
}

/** What follows an approval, as the dashboard lists it. A server without a dashboard does not say. */
async function stepLines(shell: Shell, run: string): Promise<string[]> {
  const details = await shell.client.get<RunDetails>(`/screen/runs/${segment(run)}`).catch(() => undefined);
  const steps = details?.toCome ?? [];
  return steps.length === 0 ? [] : ["If you approve:", ...steps.map(({ what }, index) => `${`${index + 1}.`.padStart(4)} ${what}`)];
}

async function agrees(shell: Shell): Promise<boolean> {
  if (!shell.terminal || shell.json) {
    throw new Failure("usage", "An approval needs a terminal, or --yes", {
      hint: "Read the plan, then add --yes to approve or --refuse to decline",
    });
  }
  return /^y(es)?$/i.test((await shell.terminal.ask("Approve this plan? [y/N] ")).trim());
}

/** `questions`: lists what runs ask people. */
export function questionsCommand(program: Command, shell: Shell): void {
  program
    .command("questions")
    .description("list pending approval requests; respond with `lightsout approve <run>`")
    .action(
      shell.action(async () => {
        const answer = await shell.client.get<{ questions: Question[] }>("/v1/questions");
        shell.show(answer, () =>
          answer.questions.length === 0
            ? ["No pending approvals"]
            : table(
                ["RUN", "FUNCTION", "MACHINE", "ASKS", "WHOM", "UNTIL"],
                answer.questions.map(({ run, function: name, machine, machines, ask, from, until }) => [
                  run.slice(0, 12),
                  name,
                  machines?.join(", ") ?? machine,
                  ask,
                  from,
                  until,
                ]),
              ),
        );
        return "ok";
      }),
    );
}
