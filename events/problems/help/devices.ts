import { type HelpByKind, step } from "./entry.ts";

/** Devices, checks and GPUs. */
export const deviceHelp = {
  accepted: {
    meaning: "Someone accepted this fault, so it sends no alert and does not fail status --check.",
    causes: "An operator ran lightsout accept. The acceptance ends when the fault does, and does not cover new faults.",
    steps: [step("To report the fault again, withdraw the acceptance", "lightsout accept <problem> --undo")],
  },
  baseline: {
    meaning: "The machine provides fewer devices or less capacity than it did before.",
    causes: "Failed hardware, a missing driver, a failed device plugin or storage pod, or an intended change.",
    steps: [
      step("See what is missing, and check that device and its driver", "lightsout baseline show <machine>"),
      step("If the change is intended, accept it", "lightsout baseline accept <machine>"),
    ],
  },
  hypervisor: {
    meaning: "A declared hypervisor fails its liveness check, and Lightsout does not offer to restart it.",
    causes:
      "The check is wrong, guests still run, its POST or flash does not end, the power cannot be switched, or a recovery was declined or has failed.",
    steps: [
      step("Check its liveness check, BMC and outlets", "lightsout doctor <machine>"),
      step("If the host hangs, restart it with its VMs", "lightsout power cycle <machine> --hard"),
    ],
  },
  "links-lost": {
    meaning: "A network or RDMA link is down, or is slower than before.",
    causes: "A bad cable, transceiver, network card or switch port. If several machines are affected, suspect the switch.",
    steps: [
      step("See which link is affected, and check both ends", "lightsout baseline show <machine>"),
      step("If the change is intended, accept it", "lightsout baseline accept <machine>"),
    ],
  },
  "baseline-unread": {
    meaning: "Lightsout has been unable to read a machine's devices for 30 minutes, so it would not notice a missing one.",
    causes: "Talos or the storage system is unreachable, or Lightsout lacks permission to read it.",
    steps: [
      step("See which reading fails", "lightsout baseline show <machine>"),
      step("Test Lightsout's access", "lightsout doctor <machine>"),
    ],
  },
  "check-failed": {
    meaning: "One of your own checks failed on the machine.",
    causes: "A hardware or driver fault, or an error in the check.",
    steps: [
      step("Read the result. Cordon the Node if it must not take pods", "lightsout why <machine>"),
      step("Fix the cause, and repeat the check", "lightsout check <machine> --only <check>"),
    ],
  },
  "check-not-started": {
    meaning: "One of your own checks has no result, so the machine is untested.",
    causes: "The check is invalid, Lightsout lacks a permission, the Job was deleted or evicted, or the result could not be read.",
    steps: [
      step("Fix the check, or grant the permissions for Jobs", "lightsout file rbac-checks.yaml | kubectl apply -f -"),
      step("Repeat the check", "lightsout check <machine> --only <check>"),
    ],
  },
  "gpu-fault": {
    meaning: "A GPU reported a fault, and no repair is running.",
    causes: "Automatic repair (gpuFaults) is not enabled, the fault needs no restart, or the card needs service.",
    steps: [
      step("See the fault and its remedy", "lightsout gpus <machine>"),
      step("If it needs a restart, repair it. Without gpuFaults, power-cycle the machine instead", "lightsout gpus repair <machine>"),
      step("If the fault is harmless or already fixed, dismiss it", "lightsout gpus dismiss <machine>"),
    ],
  },
  "gpu-aside": {
    meaning: "A GPU is out of service, so its machine takes no new GPU pods.",
    causes: "The fault returned after repairs, or no restart can fix it.",
    steps: [
      step("Unless its outlets were already power-cycled, shut it down and unplug it for 30 seconds", "lightsout power off <machine>"),
      step("Plug it in and power it on", "lightsout power on <machine>"),
      step("Allow GPU pods again", "lightsout gpus release <machine>"),
      step("If the fault returns, print the report for the vendor, and have the card replaced", "lightsout gpus report <machine>"),
    ],
  },
  "gpu-pods-stuck": {
    meaning: "A GPU pod has crashed on a machine with a faulty GPU, and Lightsout cannot move it.",
    causes: "The message gives each pod's reason, such as a disruption budget, a local volume, a pet, a hold or the machine's trust.",
    steps: [
      step("Check whether the machine is held, or its repair is waiting", "lightsout why <machine>"),
      step("If the pod can run elsewhere, delete it", "kubectl -n <namespace> delete pod <pod>"),
    ],
  },
  "gpus-unread": {
    meaning: "Lightsout cannot read the machine's kernel log, so it cannot detect GPU faults there.",
    causes: "The Talos API is unreachable, or rejects the talosconfig.",
    steps: [step("Test access to Talos, and fix what fails", "lightsout doctor <machine>")],
  },
} satisfies HelpByKind;
