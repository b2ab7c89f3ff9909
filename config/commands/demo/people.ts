import { type LabNtfy, startNtfy } from "#test/lab/ntfy.ts";
import type { Lab } from "./lab.ts";
import { hasBooted, until } from "./scale.ts";

/** The result of `lightsout demo people`. */
export interface PeopleResult {
  readonly ok: boolean;
  readonly story: "people";
  readonly machine: string;
  /** The message on the phone when the person answered, and in the end. */
  readonly asked: { readonly text: string; readonly buttons: readonly string[] };
  readonly ended: string;
  readonly powerActions: { readonly beforeApproval: number; readonly on: number };
  readonly proof: { readonly bootIdChanged: boolean; readonly ready: boolean; readonly schedulable: boolean };
}

const machine = "gpu-02";
/** The ntfy topic of the phone. */
export const topic = "the-phone-of-sam-in-the-lab";

/** Starts a simulated ntfy server with a phone. `lab` has the options of `startLab` that give sam this phone. */
export async function startPhone() {
  const ntfy = await startNtfy();
  const more = { people: { sam: { role: "admin", ntfy: `\${env:SAM_NTFY}` } } };
  return { ntfy, lab: { more, env: { SAM_NTFY: `${ntfy.url}/${topic}` } } };
}

/** Prints a message that the phone shows. */
export function showOnPhone(text: string, say: (line: string) => void): void {
  for (const line of text.split("\n")) say(`  phone │ ${line}`);
}

/** Someone powers a machine off. Lightsout asks on the phone, and the answer comes back the same way. */
export async function playPeople(lab: Lab, ntfy: LabNtfy, say: (line: string) => void): Promise<PeopleResult> {
  const host = lab.rack.host(machine);
  const before = { bootId: host.bootId(), on: host.count.on };
  const show = (text: string): void => showOnPhone(text, say);
  say(`Someone powers ${machine} off with its power button`);
  host.press("force-off", "its button");

  const question = await until(lab, "the phone asks", () =>
    ntfy.notifications(topic).find(({ actions = [] }) => actions.some(({ label }) => label === "Approve")),
  );
  const buttons = question.actions?.map(({ label }) => label) ?? [];
  show(`${question.message}\n${buttons.map((label) => `[${label}]`).join(" ")}`);
  await lab.clock.sleep(20_000);
  const beforeApproval = host.count.on - before.on;
  say("sam presses Approve");
  await ntfy.press(question, "Approve");

  const { message: ended } = await until(lab, "the same message says that the machine is back", () =>
    ntfy.notifications(topic).find((one) => one.sequence_id === question.sequence_id && one.message.includes("back in service")),
  );
  show(ended);
  const proof = {
    bootIdChanged: host.bootId() !== before.bootId,
    ready: hasBooted(lab.rack, machine),
    schedulable: !lab.rack.kube.node(machine).spec.unschedulable,
  };
  const powerActions = { beforeApproval, on: host.count.on - before.on };
  const ok = Object.values(proof).every(Boolean) && beforeApproval === 0 && powerActions.on === 1;
  return { ok, story: "people", machine, asked: { text: question.message, buttons }, ended, powerActions, proof };
}
