import { type HelpByKind, step } from "./entry.ts";

/** Waiting runs and unfinished work. */
export const runHelp = {
  question: {
    meaning: "A run needs your approval before it continues. If the request expires, it is treated as declined.",
    causes: "The machine's trust is ask, it has no valid drill, or the action always needs approval.",
    steps: [step("Review the plan and approve it", "lightsout approve <run>"), step("Or decline", "lightsout approve <run> --refuse")],
  },
  parked: {
    meaning: "A run is paused because the outcome of an action is unknown. Nothing automatic starts on the machine until you decide.",
    causes: "The BMC stopped responding, the action had no effect twice, or Lightsout was restored or upgraded during the run.",
    notes: [
      "A run is also paused if Lightsout crashed three times in a row while it was executing. Fix the cause in the log, then retry it.",
    ],
    steps: [
      step("See which step is affected, then check the machine or its BMC yourself", "lightsout show <run>"),
      step("If the action took effect, continue", "lightsout resume <run> happened"),
      step("If it did not, retry it", "lightsout resume <run> did-not-happen"),
      step("To end the run and take over manually", "lightsout resume <run> abandon"),
    ],
  },
  held: {
    meaning:
      "A guard (a safety check) or an unhealthy cluster blocks a run, or a recovery waits for a BMC. The run continues when that clears.",
    causes: "etcd quorum, unhealthy storage, a used-up restart budget, a power limit, a firmware update, or a STOP file.",
    steps: [
      step("See which guard blocks the run, and fix what it reports", "lightsout why <machine>"),
      step("If the recovery budget is used up and a restart is safe, request it yourself", "lightsout recover <machine>"),
      step("If you no longer need the run, cancel it", "lightsout cancel <run>"),
    ],
  },
  behind: {
    meaning: "A run has been waiting for another run to finish for over 10 minutes.",
    causes: "The other run is slow or blocked, for example by a drain that cannot evict a pod.",
    steps: [step("See what the other run is doing", "lightsout show <run>"), step("Wait, or cancel that run", "lightsout cancel <run>")],
  },
  freeze: {
    meaning: "All actions on all machines are stopped, including recoveries.",
    causes: "Someone froze the site, the store was restored from a backup, or Lightsout suspects a wrong BMC or outlet address.",
    steps: [
      step("Ask whoever set the freeze. If Lightsout set it, check that each BMC and outlet belongs to its machine", "lightsout doctor"),
      step("When it is safe, allow actions again", "lightsout unfreeze"),
    ],
  },
  hold: {
    meaning: "A hold is blocking a run, or has no end time and is over 3 days old. Held machines are not recovered.",
    causes: "Maintenance is still in progress, or someone forgot to release the hold.",
    steps: [step("Ask whoever set the hold, then release it. Use --pool or --rack for a hold on a group", "lightsout release <machine>")],
  },
  stranded: {
    meaning: "No Lightsout instance can continue this run, and the run still blocks its machine.",
    causes: "Its function was removed, or Lightsout was downgraded.",
    steps: [
      step("See what the run has done so far", "lightsout show <run>"),
      step("Put the function back, or cancel the run", "lightsout cancel <run>"),
    ],
  },
  left: {
    meaning: "A run ended before it could clean up, for example remove its cordon, taint or boot override.",
    causes: "The run was cancelled, declined, or refused by a guard.",
    steps: [
      step("See what remains. The message also has the manual commands, which you need in observe mode", "lightsout show <run>"),
      step("Finish the cleanup. This also works if the machine is already on", "lightsout power on <machine>"),
    ],
    notes: [
      "A pending Talos upgrade needs a restart, a block on GPU pods needs a GPU repair, and a half-installed machine needs a rebuild.",
    ],
  },
  order: {
    meaning: "A power request was only partly completed, so the machine may not be in the requested state.",
    causes: "The run was cancelled, refused or failed after its first action.",
    steps: [
      step("Return the machine to service", "lightsout power on <machine>"),
      step("Or force it off, without a drain", "lightsout power off <machine> --hard"),
    ],
  },
  "left-off": {
    meaning: "One of your functions powered the machine off, and its run ended early. The machine stays off until you decide.",
    causes: "A later step failed or was refused, the run timed out or was cancelled, or nobody answered its question.",
    steps: [
      step("See where the run stopped", "lightsout show <run>"),
      step("Return the machine to service", "lightsout power on <machine>"),
      step("Or keep it off", "lightsout power off <machine>"),
    ],
  },
  cordon: {
    meaning: "The Node is Ready, but still has a cordon from a Lightsout run that has ended.",
    causes: "Lightsout has no record of the pending cleanup, for example after its store was replaced.",
    steps: [step("Uncordon the Node", "kubectl uncordon <node>")],
  },
  uncordoned: {
    meaning: "Someone else has uncordoned the Node of a quarantined machine, so it gets new pods.",
    causes: "tuppr uncordons every Node that runs its target version, or someone ran kubectl uncordon.",
    steps: [
      step("If the machine is still faulty, cordon it again", "kubectl cordon <node>"),
      step("If it is fixed, end the quarantine", "lightsout release <machine>"),
    ],
  },
  "boot-refused": {
    meaning: "An installation or rebuild is waiting for a network boot, and the boot server has refused a request for that machine.",
    causes: "DHCP gave the firmware another address than the one in lightsout.yaml, or another machine asked in its name.",
    steps: [
      step("Read the refused requests, and correct the DHCP reservation or lightsout.yaml", "lightsout arms"),
      step("End the wait, then repeat your command", "lightsout disarm <machine>"),
    ],
  },
  "alert-persists": {
    meaning: "An alert that requests a restart was still firing ten minutes or more after that restart. Lightsout does not repeat it.",
    causes: "The machine has a fault that a restart cannot fix, or the alert's rule is wrong.",
    steps: [step("Check the machine and the alert's rule", "lightsout why <machine>")],
    notes: ["The problem ends when the alert is resolved, or has not been sent for a day."],
  },
  "workload-stuck": {
    meaning:
      "A workload was Ready on a machine that failed, and is still not Ready ten minutes after its pods were released. A running pod gets an hour.",
    causes: "No Node has room, a volume cannot be detached or attached, the container fails, or the controller cannot create a pod.",
    steps: [
      step("See what each workload of the machine is waiting for", "lightsout why <machine>"),
      step("Fix the cause, or scale the workload down. The problem then ends by itself"),
    ],
  },
  "second-writer": {
    meaning: "A pod uses a ReadWriteOnce volume to which an unfenced machine may still be writing. This can corrupt the volume.",
    causes: "The old pod was force-deleted, or the storage driver does not enforce ReadWriteOnce.",
    steps: [
      step("Stop the old copy at once", "lightsout power off <machine> --fence"),
      step(
        "If no device can power the machine off, unplug it and confirm that",
        'lightsout attest <machine> off --reason "it is unplugged"',
      ),
      step("Check the data on the volume"),
    ],
  },
  "eviction-limit": {
    meaning:
      "The machine's pods were evicted early three times in 24 hours. Until the first of those is a day old, its pods wait for the recovery.",
    causes: "A network link that flaps, or a machine that keeps crashing.",
    steps: [step("See its recent runs, then check its cable and switch port", "lightsout why <machine>")],
  },
  "eviction-permissions": {
    meaning: "`evictAfter` is set, but Lightsout may not read ReplicaSets or Deployments. Their pods wait for the recovery.",
    causes: "Lightsout's ClusterRole is from an earlier release.",
    steps: [step("Update the role", "lightsout file rbac.yaml | kubectl apply -f -")],
  },
  "foreign-cordon": {
    meaning:
      "Someone else cordoned a Node over 4 hours ago. You are notified only if it has rebooted since and is healthy, or if a waiting pod fits only there.",
    causes: "A long repair, forgotten maintenance, or another controller that stopped halfway.",
    steps: [
      step("If the cordon was forgotten, remove it", "kubectl uncordon <node>"),
      step(
        "If the work continues, hold the machine for that time. A held machine is not recovered",
        "lightsout hold <machine> --for 1d --reason repair",
      ),
    ],
  },
  "cordoned-down": {
    meaning: "A worker that someone else has cordoned has been down for over an hour, and has no hold. No pod is stuck on it.",
    causes: "A long repair, a machine that was left off after the work, or a reboot that failed.",
    steps: [
      step("If someone is working on the machine, hold it for that time", "lightsout hold <machine> --for 1d --reason repair"),
      step("Otherwise, see what brings it back", "lightsout why <machine>"),
    ],
  },
  running: {
    meaning: "The machine is meant to be off, but it is running. Its Node stays cordoned, and it would not be recovered.",
    causes: "Someone pressed its power button after a power off or retire command, or it started when power was restored.",
    steps: [
      step("Verify it and return it to service", "lightsout power on <machine>"),
      step("Or shut it down again", "lightsout power off <machine>"),
    ],
  },
  taint: {
    meaning: "The Node is Ready but has the out-of-service taint, so Kubernetes evicts its pods.",
    causes: "An operator or another tool set the taint during an outage, and did not remove it.",
    steps: [
      step(
        "Check that the machine has restarted since, then remove the taint",
        "kubectl taint node <node> node.kubernetes.io/out-of-service-",
      ),
    ],
  },
  "failed-taint": {
    meaning: "Lightsout could not set the out-of-service taint, so pods and volumes stayed on the failed machine.",
    causes: "An admission webhook or policy rejected the taint, or the webhook was down.",
    steps: [
      step("Read the error from Kubernetes", "lightsout show <run>"),
      step("Exempt Lightsout's service account from the webhook or policy that the error names"),
    ],
  },
  "rejected-change": {
    meaning: "The Kubernetes API rejected a cordon or label, so a run could not continue.",
    causes: "An admission webhook or policy restricts changes to Nodes.",
    steps: [
      step("Read the error from Kubernetes", "lightsout show <run>"),
      step("Exempt Lightsout's service account from that webhook or policy, then repeat your command"),
    ],
    notes: ["Clears after a retry that is not rejected, or after a day."],
  },
  "on-since-backup": {
    meaning: "The machine is on, but the restored store says that it should be off, so it would not be recovered.",
    causes: "It was powered on after the backup was taken.",
    steps: [
      step("Keep it in service", "lightsout power on <machine>"),
      step("Or drain it and power it off", "lightsout power off <machine>"),
    ],
  },
  "removed-asleep": {
    meaning: "A sleeping machine is no longer in lightsout.yaml, so nothing will wake it.",
    causes: "It was removed or renamed while asleep.",
    steps: [
      step("Add it back to lightsout.yaml and reload. If you still need the machine, wake it", "lightsout wake <machine>"),
      step("Otherwise retire it before you remove it again", "lightsout retire <machine>"),
    ],
  },
  removed: {
    meaning: "The machine was removed from the cluster, but is still in the inventory. If it is powered on, it may rejoin.",
    causes: "Removing a machine from the cluster does not edit your configuration.",
    steps: [
      step("Delete it from lightsout.yaml or its inventory file, check the result, and reload", "lightsout config check"),
      step("If it is on again and should not be, repeat the removal", "lightsout remove <machine>"),
    ],
  },
} satisfies HelpByKind;
