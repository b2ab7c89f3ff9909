import type { StepToCome } from "#adapters/operator/port.ts";
import { type ActVerb, type Entry, type FunctionSpec, hasActed, tookAway } from "#events";
import type { Member } from "../../scaling/fleet.ts";

/** What each act does, in the order in which runbooks do them. */
export const actWords: Readonly<Record<ActVerb, string>> = {
  cordon: "Take it out of scheduling",
  "etcd-remove-member": "Remove its etcd member",
  "os-reset": "Wipe its system disk",
  "os-shutdown": "Shut it down",
  "power-off": "Press its power button through its BMC",
  "force-off": "Cut its power through its BMC",
  "taint-out-of-service": "Release its pods and volumes",
  reset: "Reset it through its BMC",
  "reset-controller": "Restart its BMC",
  "boot-once": "Set what it boots from",
  "power-on": "Switch it on",
  configure: "Install Talos with its declared configuration",
  "apply-config": "Change its running configuration",
  upgrade: "Install the new version of Talos",
  "os-reboot": "Restart it",
  rollback: "Go back to the previous version of Talos",
  bootstrap: "Start etcd on it",
  "approve-serving": "Approve its kubelet’s certificate",
  "settle-node": "Set its declared labels and taints",
};

const switchesOff: readonly ActVerb[] = ["os-shutdown", "power-off", "force-off"];
const optional: readonly ActVerb[] = ["power-off", "force-off", "boot-once", "approve-serving"];

/** The acts that a run's function declares and that the run can still do, with the checks between them. */
export function stepsToCome(spec: FunctionSpec | undefined, journal: readonly Entry[], member: Member | undefined): StepToCome[] {
  const [started] = journal;
  if (!spec || started?.is !== "started") return [];
  const hard = (started.event.data as { hard?: boolean }).hard === true;
  const past = pastActs(spec, journal, member);
  const verbs = (Object.keys(actWords) as ActVerb[]).filter((verb) => spec.acts.includes(verb) && !past.includes(verb));
  const steps = verbs.flatMap((verb): StepToCome[] => {
    if (hard && (verb === "os-shutdown" || verb === "power-off")) return [];
    const isSure = !optional.includes(verb) || spec.certain.includes(verb) || (hard && verb === "force-off");
    const act = { is: "act", what: `${actWords[verb]}${isSure ? "" : ", if needed"}` } as const;
    return verb === "taint-out-of-service" ? [{ is: "look", what: "Read “off” twice" }, act] : [act];
  });
  const drains = spec.acts.includes("cordon") && !spec.acts.includes("taint-out-of-service") && !hard && !tookAway(journal);
  if (drains) steps.splice(verbs.indexOf("cordon") + 1, 0, { is: "act", what: "Evict its pods, if needed" });
  if (spec.aim !== "on" || !spec.acts.includes("cordon")) return steps;
  const gpus = member?.machine.gpus ? `, with ${member.machine.gpus} of ${member.machine.gpus} GPUs` : "";
  return [...steps, { is: "look", what: `See it Ready${gpus}` }, { is: "act", what: "Put it back into scheduling" }];
}

/** The acts that are done, or that this machine does not need. */
function pastActs({ acts }: FunctionSpec, journal: readonly Entry[], member: Member | undefined): ActVerb[] {
  const done = acts.filter((verb) => hasActed(journal, verb));
  const needless: ActVerb[] = member?.machine.role === "worker" ? ["etcd-remove-member"] : [];
  // An installation may start a machine to read its disks, and switch it again later.
  if (acts.includes("configure") && !done.includes("configure")) return [...needless, ...done.filter((verb) => verb === "cordon")];
  const wasFoundOff = journal.some((entry) => entry.is === "outcome" && entry.step === "power off" && entry.result === "already");
  if (wasFoundOff || done.includes("force-off")) needless.push(...switchesOff);
  if (member?.power?.state === "on" && !acts.some((verb) => switchesOff.includes(verb))) needless.push("power-on");
  if (done.includes("power-on")) needless.push(...switchesOff, "taint-out-of-service", "boot-once", "os-reset");
  return [...needless, ...done];
}
