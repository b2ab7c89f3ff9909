import { type HelpByKind, step } from "./entry.ts";

/** Machines that are down or unhealthy. */
export const machineHelp = {
  lost: {
    meaning: "The machine stopped responding, and no recovery is running, or its recovery cannot cut the power.",
    causes:
      "A recovery failed, or was declined or refused. Or the machine is in observe mode, has no BMC or outlet, or is a VM that Proxmox has locked or halted.",
    steps: [
      step("See how the last recovery ended", "lightsout why <machine>"),
      step("Check the console for a boot or hardware error", "lightsout console <machine>"),
      step("Fix the cause, then try again. In observe mode, power-cycle the machine yourself", "lightsout recover <machine>"),
      step(
        "If the message asks you to unplug the machine, do so and confirm it. That frees its pods and volumes",
        'lightsout attest <machine> off --reason "it is unplugged"',
      ),
      step("After you confirm, leave it unplugged until you are told that you may plug it in"),
    ],
  },
  off: {
    meaning: "The machine should be running but is off, and no Lightsout run powered it off.",
    causes: "Someone is working on it, it lost power or overheated, or it is new and not installed yet.",
    steps: [
      step("Check the BMC's event log", "lightsout log <machine>"),
      step("If nobody is working on the machine, power it on", "lightsout power on <machine>"),
      step("If it should stay off, record that", "lightsout power off <machine>"),
    ],
  },
  blackout: {
    meaning: "Most machines were found off together, so the site has lost power. They wait for a cold start, and raise no other alarms.",
    causes: "A utility power failure, a tripped breaker or an empty UPS battery, with firmware that stays off when power returns.",
    steps: [
      step("Check that power is stable, then start the machines in order and approve the plan", "lightsout cold-start"),
      step("If a machine should stay off, record that", "lightsout power off <machine>"),
    ],
    notes: ["The problem is no longer urgent once a cold start is approved, and clears when the machines are back."],
  },
  cut: {
    meaning: "A Lightsout run powered the machine off, and ended before powering it back on.",
    causes: "The run was cancelled or refused, or the machine's trust was lowered to observe.",
    steps: [
      step("See why the run ended", "lightsout show <run>"),
      step("Power the machine on. In observe mode, do that at the BMC", "lightsout power on <machine>"),
    ],
  },
  "control-plane": {
    meaning: "A control plane stopped responding. etcd may not survive a second failure.",
    causes: "A crash, a hang, or a power or network failure.",
    steps: [
      step("Follow the recovery", "lightsout show <run> --follow"),
      step("If Talos still responds, the recovery will not restart the machine. Repair it instead", "lightsout repair <machine>"),
      step("Do not restart other control planes until this one is back"),
    ],
  },
  quarantine: {
    meaning: "A run left the machine in an unclear state, so Lightsout takes no automatic action on it until you release it.",
    causes: "The machine did not come back after a restart, failed a check, or does not match its identity in lightsout.yaml.",
    steps: [
      step("Read the reason, and fix it", "lightsout why <machine>"),
      step(
        "If a failed rebuild has left it half installed, rebuild it again. That also ends the quarantine",
        "lightsout rebuild <machine>",
      ),
      step("Otherwise, end the quarantine", "lightsout release <machine>"),
      step("If the machine is still off or cordoned, return it to service", "lightsout power on <machine>"),
    ],
    notes: [
      "If a recovery, wake or restart has only timed out, Lightsout ends the quarantine when the machine is back and verified.",
      "A rebuild needs no release, and ends the quarantine, unless a guard has caused the quarantine.",
    ],
  },
  "false-proof": {
    meaning: "The machine kept running while its BMC or an operator reported it off. Its released volumes may have had two writers.",
    causes: "The BMC address belongs to a different machine, or the BMC reports a wrong power state.",
    steps: [
      step("Check the data on the machine's volumes"),
      step("Verify its BMC address and identity", "lightsout doctor <machine>"),
      step("End the quarantine", "lightsout release <machine>"),
      step(
        "If the BMC still reports Off, remove any out-of-service taint from the Node, and restart the BMC",
        "lightsout restart-bmc <machine>",
      ),
      step("Run a drill, so that its BMC is trusted again", "lightsout drill <machine>"),
    ],
  },
  "old-etcd": {
    meaning: "This control plane still has etcd data from before a restore, so it must stay off.",
    causes: "etcd was restored from a snapshot without this machine.",
    steps: [
      step("Check that the restored cluster has your data"),
      step("If it does, wipe and reinstall the machine", "lightsout rebuild <machine> --confirm <machine>"),
      step("If it does not, this machine may have the only good copy. Start it", "lightsout power on <machine> --confirm <machine>"),
    ],
  },
  node: {
    meaning: "The machine's Node was deleted, so Lightsout cannot detect whether the machine fails.",
    causes: "Someone ran kubectl delete node. A kubelet registers again only when it restarts.",
    steps: [
      step("Restart the machine so that it registers", "lightsout power cycle <machine>"),
      step("If you no longer need the machine, retire it", "lightsout retire <machine>"),
    ],
  },
  before: {
    meaning: "The machine is not responding. Lightsout never saw it healthy, so it does not recover it automatically.",
    causes: "It was already down when you added it or first started Lightsout.",
    steps: [
      step("If it should be running, recover it", "lightsout recover <machine>"),
      step("If it is down on purpose, retire it", "lightsout retire <machine>"),
    ],
  },
  "late-lease": {
    meaning:
      "The machine has not renewed its lease for minutes while others have, but its Node is still Ready. It may be hung, and no recovery starts.",
    causes: "kube-controller-manager is down, so no Node is marked Unknown. Or the kubelet is running, but cannot write its lease.",
    steps: [
      step("Check that kube-controller-manager is running", "kubectl -n kube-system get pods"),
      step("If the machine's console shows a hang, power-cycle it", "lightsout power cycle <machine> --hard --confirm <machine>"),
    ],
  },
  storm: {
    meaning: "Many machines stopped responding at once. Automatic recovery is paused, because power cycles do not fix a shared failure.",
    causes: "A failed network switch, PDU or control plane.",
    steps: [
      step("See what the machines have in common, and check that first", "lightsout recover"),
      step("If a machine really is hung, recover it despite the pause", "lightsout recover <machine>"),
    ],
    notes: [
      "Automatic recovery resumes after the mass failure has ended and a cooldown has passed.",
      "During the cooldown, the problem names the machines that are still down.",
    ],
  },
  down: {
    meaning: "The machine should be in service, but is off, is not responding or has no Node.",
    causes: "It does not boot, has no network, is not installed yet, or its recovery is taking a long time.",
    steps: [
      step("Read the diagnosis, and follow its next step", "lightsout why <machine>"),
      step("Watch the machine boot", "lightsout console <machine>"),
    ],
    notes: ["A machine that was reported as down stays listed here between two runs, and while a run brings it back."],
  },
  sick: {
    meaning: "The machine is unhealthy, and Lightsout has diagnosed a cause. Machines with the same cause share one problem.",
    causes: "A failed kubelet, container runtime or network plugin, a full disk, a bad machine configuration, or failed hardware.",
    steps: [
      step("Read the evidence and the next step", "lightsout why <machine>"),
      step("If it recommends a repair, start one", "lightsout repair <machine>"),
    ],
    notes: [
      "Reported after 5 minutes, or 12 while a run works on the machine. Never reported while it is held, asleep or meant to be off.",
      "Reported after about 2 minutes if its kubelet stops reporting while Talos responds, unless it has just booted or is repaired automatically.",
      "Flapping and repeated restarts are reported at once. They clear after twice their usual interval, and at least 30 minutes.",
      "Outages do not count while the machine is held, or cordoned by someone else.",
      "Urgent if an etcd member is unhealthy, or if a Node is not Ready and no other machines do its work.",
    ],
  },
  "repeat-offender": {
    meaning: "The machine had repeated unplanned outages. It is woken last, and is never the canary of a rollout.",
    causes: "Failing memory, power supply or cooling, or a driver that crashes.",
    steps: [
      step("List its outages and their causes", "lightsout report --machine <machine>"),
      step("Read the crash logs", "lightsout log <machine> --crashes"),
      step("After you fix the cause, reset the count", "lightsout report clear <machine>"),
    ],
  },
  "shared-outages": {
    meaning: "Unplanned outages on several machines have something in common.",
    causes: "The same workload, a recent upgrade, the same kernel crash, or a shared power strip, circuit or switch.",
    steps: [
      step("See the pattern", "lightsout report"),
      step("Compare the crash logs, then fix or roll back what the machines share", "lightsout log <machine> --crashes"),
    ],
    notes: ["Clears after 7 days without another such outage."],
  },
  unprotected: {
    meaning: "The Node is Ready, but Lightsout could not recover the machine automatically if it failed now.",
    causes:
      "Its identity or role differs from the inventory, its last drill is no longer valid, a restart budget is used up, its BMC has reported a false Off or keeps reporting other work, a firewall or a missing route hides it from Lightsout, or a guard cannot read its data.",
    steps: [
      step("Show the cause, and when a budget is available again", "lightsout why <machine>"),
      step("Find the mismatch", "lightsout doctor <machine>"),
      step("If it cannot be reached, open TCP ports 50000 and 10250 to Lightsout, and check again", "lightsout doctor <machine>"),
      step("If its mainboard was replaced, accept the new identity", "lightsout replace <machine>"),
      step(
        "If its drill is no longer valid, repeat it, with `--force-off` if a forced power-off has failed. This restarts the machine",
        "lightsout drill <machine>",
      ),
    ],
  },
} satisfies HelpByKind;
