import { type HelpByKind, step } from "./entry.ts";

/** Scaling. */
export const scalingHelp = {
  capacity: {
    meaning: "Lightsout cannot read the cluster's pods, so it neither wakes machines nor puts them to sleep.",
    causes: "Missing RBAC permissions, or an unreachable Kubernetes API.",
    steps: [step("Test the connection and the permissions, and fix what fails", "lightsout doctor")],
  },
  demand: {
    meaning: "Lightsout stopped waking machines for one workload or request, because earlier wakes did not help.",
    causes: "The machines failed to start, or the scheduler did not place the pods on them.",
    steps: [
      step("See what the pod is waiting for", "lightsout why pod <namespace>/<pod>"),
      step("Fix that, then allow wakes again for the workload or request in the message", "lightsout scale retry <cause>"),
    ],
  },
  minimum: {
    meaning: "A pool has fewer machines awake than its minimum, although some are asleep.",
    causes: "The sleeping machines are held, quarantined or in observe mode, or a power limit applies.",
    steps: [step("See why each machine stays asleep, and remove that restriction", "lightsout capacity --pool <pool>")],
  },
  wakes: {
    meaning: "Lightsout stopped waking machines in a pool after several wakes failed.",
    causes: "A shared fault, such as DHCP, the management network or the machine configuration.",
    steps: [
      step("See how the wakes failed", "lightsout runs --pool <pool> --function wake"),
      step("Fix the cause and wake one machine. A successful wake resumes scaling", "lightsout wake <machine>"),
    ],
  },
  worn: {
    meaning: "The machine reached its daily limit of wakes, and is kept awake to limit hardware wear.",
    causes: "Its workload often returns soon after the machine goes to sleep.",
    steps: [step("No action is required. To avoid this, increase scale.idle or scale.wakesPerDay")],
  },
  sleepless: {
    meaning: "An idle machine failed to go to sleep three times in a row.",
    causes: "A guard refuses the shutdown, or the machine does not shut down.",
    steps: [
      step("See how the last attempt ended", "lightsout why <machine>"),
      step("Fix the cause, and try again", "lightsout sleep <machine>"),
    ],
  },
  "sleeper-on": {
    meaning: "A machine that should be asleep is powered on, but is not in service.",
    causes: "Someone powered it on for maintenance, or it started after a power failure and did not finish booting.",
    steps: [
      step("If someone is working on the machine, hold it", "lightsout hold <machine> --for 4h --reason maintenance"),
      step("Otherwise restart it", "lightsout power cycle <machine>"),
    ],
  },
  "blocked-pods": {
    meaning: "Pending pods would fit on a sleeping machine, but Lightsout is not allowed to wake it.",
    causes: "A hold, observe mode, or a power limit.",
    steps: [step("See what blocks the wake, and remove that restriction", "lightsout why pod <namespace>/<pod>")],
  },
  "no-room": {
    meaning: "A pod has been pending for ten minutes, although the pods in its way would fit on other machines.",
    causes: "The pool does not set scale.consolidate, a hold or a disruption budget prevents the move, or the pods in the way are Jobs.",
    steps: [
      step("See which pods are in the way, and how to move them", "lightsout why pod <namespace>/<pod>"),
      step("If a move has failed, fix the cause and allow another move for the workload", "lightsout scale retry <cause>"),
    ],
  },
  "timed-wake": {
    meaning: "A scheduled wake is due, but the machine is not in service.",
    causes: "A hold, a freeze or another restriction blocks the wake.",
    steps: [
      step("See what blocks it", "lightsout capacity"),
      step("If you no longer need the machine, cancel the wake", "lightsout wake <machine> --cancel"),
    ],
  },
  "slept-through": {
    meaning: "The machine stayed asleep for the whole period of a scheduled wake.",
    causes: "Lightsout was down, or could not wake the machine.",
    steps: [
      step("See what happened", "lightsout why <machine>"),
      step("If you still need the machine, wake it now", "lightsout wake <machine>"),
    ],
  },
} satisfies HelpByKind;
