import { type HelpByKind, step } from "./entry.ts";

/** The cluster and its control plane. */
export const clusterHelp = {
  cluster: {
    meaning:
      "The Kubernetes API is unreachable, so Lightsout cannot detect failed workers. The problem names control planes that do not respond.",
    causes: "The control planes are down, etcd lost its quorum, or the network or load balancer in between failed.",
    steps: [
      step("Test the API and the BMCs", "lightsout doctor"),
      step("If Lightsout asks to power-cycle control planes, review and approve that", "lightsout approve <run>"),
      step("Power on a control plane that is off. This works without the API", "lightsout power on <machine>"),
      step("If the control planes are running, check etcd", "talosctl -n <address> etcd status"),
      step("To force a power cycle of a hung control plane", "lightsout power cycle <machine> --hard --confirm <machine>"),
    ],
    notes: [
      "No worker is treated as failed because of this. Commands with --hard do not wait for the API, and skip the cordon.",
      "A run that has started to act waits for up to a day with its timeouts paused. Then it fails, and its machine is quarantined.",
    ],
  },
  "cluster-unstable": {
    meaning:
      "The Kubernetes API fails so often that the startup delay (grace) after an outage never ends, so Lightsout detects no failed workers.",
    causes: "An API server or etcd keeps restarting, or a load balancer or the network drops connections.",
    steps: [step("Test the API", "lightsout doctor"), step("Look for control plane pods that restart", "kubectl -n kube-system get pods")],
    notes: ["The problem clears when the API has responded for a whole startup delay."],
  },
  "no-cluster": {
    meaning:
      "The file in cluster.kubeconfig does not exist, and Lightsout has never seen a healthy Node. Machines that are off raise no alarm.",
    causes: "The cluster has not been created yet, or its kubeconfig is somewhere else.",
    steps: [step("Create the cluster, or copy the kubeconfig of an existing cluster to that file", "lightsout bootstrap")],
  },
  "new-nodes": {
    meaning: "Nodes joined the cluster that are not in lightsout.yaml. Lightsout does not recover them.",
    causes: "A machine was added or renamed.",
    steps: [step("Add them to lightsout.yaml", "lightsout init --cluster")],
    notes: ["Clears after a week, or if you set cluster.newNodes: ignore."],
  },
  drift: {
    meaning: "A machine's versions, configuration, labels, taints or boot device differ from what you declared.",
    causes: "A change to your files was not rolled out, or someone changed the machine with another tool.",
    steps: [
      step("See the differences. If the machine is right, update your files", "lightsout drift <machine> --wait"),
      step("To apply the declared Talos version", "lightsout upgrade <machine>"),
      step("To apply the declared configuration", "lightsout config apply <machine>"),
      step("To apply the declared Kubernetes version", "lightsout kubernetes-upgrade --to <version>"),
    ],
  },
  "stale-copy": {
    meaning: "A running machine has talos.follow, but the copy of its configuration is missing or over two days old.",
    causes: "The talosconfig lacks os:admin, Talos is unreachable, the machine is unhealthy, or a change is staged for the next boot.",
    steps: [step("Fix the cause that the problem names", "lightsout why <machine>"), step("Wait 15 minutes for the next copy")],
  },
  "firmware-drift": {
    meaning: "Firmware versions or BIOS settings differ from what you declared.",
    causes: "A changed declaration, a replaced part, or a BIOS reset.",
    steps: [
      step("See the differences", "lightsout drift <machine> --wait"),
      step("Apply the declared firmware. Without a declared image, use the vendor's tools", "lightsout firmware <machine>"),
    ],
  },
  "firmware-unread": {
    meaning: "Lightsout has been unable to compare the firmware with your declaration for 40 minutes.",
    causes: "The BMC is unreachable, or does not report its firmware or BIOS settings.",
    steps: [step("Compare again, and read the error", "lightsout drift <machine> --wait")],
  },
  "firmware-unmatched": {
    meaning: "A firmware declaration matches none of its machines, so their firmware is not compared.",
    causes: "A typo in firmware.model.",
    steps: [step("Set firmware.model to the reported model in the message, reload, and compare again", "lightsout drift <machine> --wait")],
  },
  rollout: {
    meaning: "A rollout failed and stopped. The remaining machines are unchanged.",
    causes: "A machine could not be drained, did not come back healthy, or failed a check.",
    steps: [
      step("See which machine failed", "lightsout show <run>"),
      step("Fix that machine, then repeat the command that started the rollout"),
    ],
    notes: ["Clears when you retry, or after a day."],
  },
  "kubernetes-upgrade": {
    meaning: "A Kubernetes upgrade failed and stopped, so components may be running different versions.",
    causes: "A component did not become ready, for example because the new version removed a flag or feature gate.",
    steps: [
      step("See which component failed", "lightsout show <run>"),
      step("Fix the cause, and repeat the upgrade", "lightsout kubernetes-upgrade --to <version>"),
    ],
  },
  snapshots: {
    meaning: "A scheduled etcd snapshot is overdue, or the snapshot storage cannot be read.",
    causes: "The folder or S3 bucket is full or unreachable, its credentials changed, or etcd is unhealthy.",
    steps: [
      step("See why the last attempts failed", "lightsout runs --function etcd-snapshot"),
      step("Fix the cause, and take a snapshot", "lightsout snapshot --wait"),
    ],
  },
  etcd: {
    meaning: "etcd has an alarm, has lost its quorum or is otherwise unhealthy. Nodes can look Ready while the cluster accepts no writes.",
    causes: "A full database (NOSPACE), corrupt data (CORRUPT), members that are down, or a network failure between them.",
    steps: [
      step("Check each member, and bring back any that are down", "talosctl -n <address> etcd status"),
      step("For NOSPACE, defragment one member at a time", "talosctl -n <address> etcd defrag"),
      step("If the database is still too large, raise quota-backend-bytes in cluster.etcd.extraArgs and reboot"),
      step("For CORRUPT, replace the member or restore a snapshot"),
      step("Then clear the alarm. A restart does not clear it", "talosctl -n <address> etcd alarm disarm"),
    ],
    notes: [
      "Lightsout reads etcd every minute, through Talos or the etcd setting, and restarts nothing because of these faults.",
      "Alarms are reported at once, and other faults after 5 minutes.",
    ],
  },
  "etcd-member": {
    meaning: "The etcd member of a Ready control plane has been unhealthy for 5 minutes.",
    causes: "A slow or full disk, or a network failure between the control planes.",
    steps: [step("Check the member, then read its log. With Talos, use talosctl etcd status", "etcdctl endpoint status --cluster")],
    notes: ["Not reported for a machine that is held, has a run in progress, or was shut down to save battery."],
  },
  "etcd-leftover": {
    meaning: "etcd has a member that no control plane in service runs. This blocks recovery and restarts of the other control planes.",
    causes: "A control plane was retired or powered off, which keeps its member, or is missing from lightsout.yaml.",
    steps: [
      step("If you still need the machine, add it to lightsout.yaml or power it on", "lightsout power on <machine>"),
      step("If it is gone for good, remove its member through another control plane", "talosctl -n <address> etcd remove-member <id>"),
      step("If two members remain, add a third control plane: two members tolerate no failure"),
    ],
  },
  "etcd-unread": {
    meaning: "Lightsout cannot read etcd on a Ready control plane, which blocks the recovery of control planes.",
    causes: "Talos or etcd is unreachable from Lightsout's host, or rejects its credentials.",
    steps: [step("Test the connection and the credentials, and fix what fails", "lightsout doctor")],
    notes: ["An earlier etcd alarm stays listed until etcd can be read again."],
  },
  quorum: {
    meaning: "A control plane could not be recovered if it failed now, because etcd could lose its quorum.",
    causes: "Another etcd member is unhealthy, or cannot be read.",
    steps: [
      step("See which member is affected", "lightsout why <machine>"),
      step("Check that member, and restore it", "talosctl -n <address> etcd status"),
    ],
  },
  "static-pod": {
    meaning: "kube-apiserver, kube-controller-manager or kube-scheduler has not been ready for 5 minutes, or keeps crashing.",
    causes: "An invalid flag or feature gate, often after a Kubernetes upgrade or a configuration change.",
    steps: [
      step(
        "Read the quoted error, in which argument values are hidden. The message has the command for the full log",
        "lightsout attention",
      ),
      step("Fix the configuration. After a failed upgrade, the message also has a command that rolls the component back"),
    ],
    notes: [
      "Urgent if no control plane runs the component. Clears after three good readings.",
      "Not reported while etcd has an alarm or no quorum, or for a machine that is held, not Ready or has a run in progress.",
      "A disabled scheduler or controller manager is ignored, as is a control plane without static pods (k3s).",
    ],
  },
  "static-pods-unread": {
    meaning: "Neither Talos nor Kubernetes can report the static pods of a control plane, so their failures would be missed.",
    causes: "Talos is unreachable or not configured, and Lightsout cannot read the pods in kube-system.",
    steps: [step("Test the connections and the permissions, and fix what fails", "lightsout doctor")],
  },
  "api-server": {
    meaning: "The Kubernetes API is unreachable, and kube-apiserver is not ready. Lightsout cannot detect failed machines.",
    causes: "An invalid flag or feature gate, often after a Kubernetes upgrade or a configuration change.",
    steps: [
      step("Read its log through Talos", "talosctl -n <address> logs -k kube-system/kube-apiserver-<node>:kube-apiserver"),
      step("Fix the configuration with talosctl. After a failed upgrade, the message has a command that rolls the component back"),
    ],
  },
} satisfies HelpByKind;
