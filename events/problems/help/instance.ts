import { type HelpByKind, step } from "./entry.ts";

/** Lightsout itself. */
export const instanceHelp = {
  "function-paused": {
    meaning: "A built-in function is paused, so its events are not handled. If it is node-lost, automatic recovery is off.",
    causes: "Someone paused it and has not resumed it.",
    steps: [step("Ask whoever paused it, then resume it", "lightsout functions resume <function>")],
  },
  "function-error": {
    meaning:
      "A run of your function failed, or a built-in function keeps failing. The next success ends this, unless failures keep recurring.",
    notes: ["All failing functions share one problem. `lightsout functions` shows the last error of each."],
    causes: "A bug in the function, or an outage of a service that it calls.",
    steps: [
      step("Read the last error", "lightsout show <run>"),
      step("Pause the function while you fix it", "lightsout functions pause <function>"),
      step("Resume it, which also clears its past failures", "lightsout functions resume <function>"),
    ],
  },
  "function-fault": {
    meaning:
      "Your code failed outside a run, or its process was killed and started again. This is listed for a day, or until the code changes.",
    causes: "A timer or a promise that nothing awaits, a memory leak, or a host that is out of memory.",
    steps: [step("Correct the line that the problem names, then load the new code", "lightsout reload")],
  },
  "function-warning": {
    meaning: "One of your functions runs, but probably not as you intended. This is listed until its code changes.",
    causes: "A built-in name, an unknown option, an argument of the wrong type, a step result that JSON changes, or a skipped step.",
    steps: [
      step("List the warnings, each with its line and its fix", "lightsout functions"),
      step("Correct those lines, then load the new code", "lightsout reload"),
      step("If a run found the warning and the code is right, clear it", "lightsout functions resume <function>"),
    ],
  },
  "function-disabled": {
    meaning: "One of your functions does not run. If it replaces a built-in function, the built-in one does not run either.",
    causes: "Its file cannot be imported, its import ended or blocked the process, or it ended the process three times in a week.",
    steps: [
      step("Correct or remove the file, then load the new code", "lightsout reload"),
      step("If the code is right and the cause is gone, enable a disabled function again", "lightsout functions resume <function>"),
    ],
  },
  "function-process": {
    meaning:
      "The child process for your functions does not start, so their runs wait. Built-in functions work, unless you have replaced them.",
    causes: "A limit on memory, processes or open files, or a damaged installation.",
    steps: [
      step("Read the output of the process", "journalctl --unit lightsout"),
      step("Remove the cause. Lightsout retries every minute. If the problem stays, see why your code is not loaded", "lightsout reload"),
    ],
  },
  "function-loop": {
    meaning: "Lightsout stopped a loop of functions that trigger each other.",
    causes: "A function reacts to an event that its own run causes.",
    steps: [
      step("See the chain of functions", "lightsout show <run>"),
      step("Pause your function until you have fixed its trigger", "lightsout functions pause <function>"),
    ],
  },
  "function-overdue": {
    meaning: "A run of your function keeps sleeping, and has outlasted its `timeout`. It continues until you cancel it.",
    causes: "The function polls in a loop for something that does not happen.",
    steps: [
      step("See what the run is waiting for", "lightsout show <run>"),
      step("Fix the cause, or cancel the run", "lightsout cancel <run>"),
      step("If the cancelled run has left a machine off, return it to service", "lightsout power on <machine>"),
    ],
    notes: ["If the long wait is intended, raise the function's `timeout`, or pass `{ paused: true }` to its sleeps."],
  },
  "function-budget": {
    meaning: "A function or program requested more restarts than the budget allows. The extra restarts were refused.",
    causes:
      "Its trigger keeps firing because a restart does not fix the fault, or a function that powers machines off regularly has no `limit`.",
    steps: [
      step("See the refused request", "lightsout show <run>"),
      step("Pause the function until you have fixed the cause", "lightsout functions pause <function>"),
    ],
  },
  "function-refused": {
    meaning: "One of your functions requested an action, such as a power-off, and Lightsout did not carry it out.",
    causes: "A hold, a quarantine, an operator's power command or another guard refused it, or it could not start in time.",
    steps: [
      step("Read the reason, and run the command that it names if the action is still needed", "lightsout show <run>"),
      step("Pause the function if it should not have made the request", "lightsout functions pause <function>"),
    ],
  },
  store: {
    meaning: "Lightsout cannot write to its store, so it starts no actions and cannot recover machines.",
    causes: "A full or failing disk, unreachable NATS servers, or a JetStream limit.",
    steps: [
      step("Check the store from Lightsout's host", "lightsout doctor"),
      step("Free disk space or restore NATS. Lightsout continues without a restart"),
    ],
    notes: [
      "Within 5 minutes, Lightsout notifies the recipients of urgent messages and stops its heartbeat. A STOP file still works.",
      "Below 64 MiB of free space, the embedded store refuses events (LO_STORE_FULL). Runs in progress use reserved space.",
      "After an I/O error, Lightsout notifies you and exits with code 1. Check the disk and the kernel log.",
    ],
  },
  "crash-loop": {
    meaning:
      "Lightsout crashed or was killed three times in a row. After each start, it detects no failure until the startup delay (grace) is over.",
    causes: "Too little memory, a failing liveness probe, or a bug.",
    steps: [
      step("Read why the process ended", "journalctl --unit lightsout"),
      step("Look for a run that was paused after the crashes", "lightsout runs --status parked"),
      step("Save a bundle for a bug report", "lightsout support"),
    ],
    notes: ["The entry ends after 10 minutes of uptime, or a clean restart."],
  },
  "restart-due": {
    meaning: "The installed Lightsout is not the build that is running. Until you restart it, changes to your functions are not loaded.",
    causes: "The package was upgraded or rolled back while the server was running.",
    steps: [step("Restart Lightsout. Open runs continue afterwards", "sudo systemctl restart lightsout")],
    notes: ["The entry can stay for a few minutes after the restart."],
  },
  "unreadable-event": {
    meaning: "The store holds an event that cannot be read. The audit log and the feed omit its data, and backups keep it whole.",
    causes: "An earlier release accepted data that is nested too deeply, or the record is damaged.",
    steps: [
      step("Fix the program that sent the event, because such events are refused"),
      step("If the record is damaged, check the disk and the kernel log"),
    ],
    notes: ["The entry ends 12 hours after the event was last read. The event itself expires with the audit log."],
  },
  "store-space": {
    meaning: "The store is running out of space. When it is full, Lightsout cannot recover machines.",
    causes: "Other files are filling the disk, or the volume or JetStream limit is too small.",
    steps: [step("Free disk space or raise the JetStream limit, then check the result", "lightsout doctor")],
    notes: [
      "The embedded store warns 1 GiB before it is full, or a quarter of the volume if that is less.",
      "On NATS, the warning starts at 90% of an account or stream limit. Monitor the NATS servers' disks yourself.",
    ],
  },
  kubeconfig: {
    meaning: "Lightsout cannot log in to Kubernetes, so it cannot recover machines.",
    causes: "The token or certificate expired, the service account was deleted, or the cluster's certificate authority changed.",
    steps: [step("Replace the file set in cluster.kubeconfig, then test it", "lightsout doctor")],
  },
  rbac: {
    meaning: "Lightsout lacks permissions in Kubernetes. If the problem is urgent, it cannot recover machines.",
    causes: "Its role was changed or deleted, or a newer Lightsout needs more permissions.",
    steps: [
      step("Apply the role that comes with your version", "lightsout file rbac.yaml | kubectl apply -f -"),
      step("Check for other missing permissions", "lightsout doctor"),
    ],
  },
  talosconfig: {
    meaning: "Lightsout cannot log in to Talos, so it cannot diagnose, repair or upgrade machines.",
    causes: "The talosconfig expired or belongs to another cluster, the certificate authority was rotated, or a clock is wrong.",
    steps: [
      step("Create a talosconfig, using one that still works", "talosctl -n <address> config new <file> --roles os:admin"),
      step("Replace the file set in talos.talosconfig, then test it", "lightsout doctor"),
    ],
  },
  dns: {
    meaning: "Lightsout's host cannot resolve the name of a BMC, a chat service or another server. Lightsout uses its last known address.",
    causes: "A DNS server is down, perhaps together with the cluster, or a record was removed.",
    steps: [
      step("See which names fail", "lightsout doctor"),
      step("Restore the DNS server or the record. Lightsout continues without a restart"),
    ],
    notes: ["Certificates are still verified against the name, and a machine's identity is still checked before every action."],
  },
  "quorum-placement": {
    meaning: "One Proxmox host or failure domain has so many control planes that etcd would lose its quorum with it.",
    causes: "A VM has migrated, or the site has fewer than three hosts, switches or PDUs.",
    steps: [step("See what else would fail with it", "lightsout doctor"), step("Move a control plane, or accept the risk")],
  },
  dependency: {
    meaning: "A server that Lightsout needs has an address of the cluster that it manages, so the server can fail with that cluster.",
    causes:
      "Home Assistant, a chat service, a monitor, DNS, NATS or S3 runs in the cluster, or is reached through its ingress. Or the kubeconfig names one machine.",
    steps: [
      step("See what would fail", "lightsout doctor"),
      step("Move the server out of the cluster. In the kubeconfig, use a virtual IP or a load balancer"),
    ],
  },
  clock: {
    meaning: "The clock of Lightsout's host is over 2 minutes off from the Kubernetes API server, or outside its certificate's validity.",
    causes: "NTP is not working, or the host has no battery-backed clock, like a Raspberry Pi.",
    steps: [
      step("Check the time on Lightsout's host. If it is right, check the control planes' NTP and certificates", "timedatectl"),
      step("To start only after NTP has synchronized, enable systemd-time-wait-sync.service. Lightsout then stays down while NTP is down"),
    ],
    notes: [
      "On Linux, a clock jump never shortens a hold or extends a power-off confirmation or boot permission. Run timeouts are unaffected.",
      "After a host reboot, a hold continues with its remaining time. The other two end at once if the clock went back by over an hour.",
      "Schedules, budgets and the date in a Node's hold annotation follow the wall clock.",
    ],
  },
  certificate: {
    meaning: "The credential in Lightsout's kubeconfig or talosconfig expires soon, or has expired. Urgent in the last 3 days.",
    causes: "The credential has a limited lifetime, and was not renewed.",
    steps: [
      step("Renew a kubeconfig that Lightsout created", "lightsout init --cluster"),
      step("Renew a talosconfig while it still works", "talosctl -n <address> config new <file> --roles os:admin"),
      step("Put the new file in place, and test it", "lightsout doctor"),
    ],
  },
  configuration: {
    meaning: "Lightsout cannot use its changed configuration, and continues with the previous one.",
    causes: "An error in the file, many machines missing from it, or a removed machine that a run is still working on.",
    steps: [
      step("List the errors, and fix them before Lightsout next restarts", "lightsout config check"),
      step("If you removed many machines on purpose, confirm that with the id from the message", "lightsout config accept <id>"),
    ],
  },
  workers: {
    meaning: "The Lightsout instances have different machine lists, so a recovery or a command can fail.",
    causes: "A configuration change reached only some hosts.",
    steps: [step("Give every host the same configuration, check it on each, and reload", "lightsout config check")],
  },
  instances: {
    meaning: "A Lightsout instance died at least 15 minutes ago, and none has replaced it. The other instances do its work.",
    causes: "Its host is down, it cannot reach NATS, or it cannot start. An instance that you stop is not reported.",
    steps: [
      step("On its host, check the setup, and start Lightsout again", "lightsout doctor"),
      step("If the instance is permanently gone, accept the problem", "lightsout accept instances/missing"),
    ],
  },
  controller: {
    meaning: "One of Lightsout's background tasks keeps failing, or hangs. The message names the task.",
    causes: "A system that the task depends on is failing, or Lightsout has a bug.",
    steps: [
      step("Test the dependencies", "lightsout doctor"),
      step("If they are healthy, save a bundle for a bug report, then restart Lightsout", "lightsout support"),
    ],
  },
  notify: {
    meaning: "Lightsout cannot send notifications, receive replies, or send its heartbeat.",
    causes: "A revoked token, a wrong address, blocked outbound traffic, or an outage of the service.",
    steps: [
      step("Send a test message to each address, and fix those that fail", "lightsout notify test"),
      step("If the heartbeat fails, check the URL in notify.heartbeat"),
    ],
  },
  "sign-on": {
    meaning: "Single sign-on has been failing for 15 minutes. Tokens, login links and open sessions still work.",
    causes: "The provider is down, its certificate or issuer changed, or it rejects the client id or secret.",
    steps: [
      step("Test the provider, and correct http.signOn if needed", "lightsout doctor"),
      step("Meanwhile, open the dashboard with a login link", "lightsout login --browser"),
    ],
  },
  mqtt: {
    meaning: "Home Assistant receives no states from Lightsout, and its buttons may not work.",
    causes: "The MQTT broker is unreachable, or rejects Lightsout's login.",
    steps: [step("Test the connection to the broker, and fix what fails", "lightsout doctor")],
  },
  alerts: {
    meaning: "Lightsout received alerts that it cannot use.",
    causes: "Their labels do not match a machine, or do not fit the alertmanager settings in lightsout.yaml.",
    steps: [step("Compare the labels in the message with your machines, and correct the alert rule or the settings", "lightsout machines")],
  },
  alertmanager: {
    meaning: "Lightsout cannot update its silences in Alertmanager, so planned downtime may page you.",
    causes: "Alertmanager is unreachable, or rejects Lightsout's login.",
    steps: [step("Test the connection, and correct the alertmanager settings if needed", "lightsout doctor")],
  },
} satisfies HelpByKind;
