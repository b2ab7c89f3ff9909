// Stored runs have these names, and a newer release continues an open run from them. Add names here, but never change one.
import { expect, test } from "vitest";
import * as runtimeNames from "#events/runs/step-names.ts";
import { changeStep, verifyStep } from "#functions/shared/rules/firmware/journal.ts";
import { guestStepOf, hostIsBackStep } from "#functions/shared/rules/hypervisor.ts";
import * as journals from "#functions/shared/rules/journals.ts";
import { listDisksStep } from "#functions/shared/rules/missing-for-install.ts";
import { childStepOf, quorumApproval } from "#functions/shared/rules/quorum-loss.ts";

const namesIn = (module) => Object.fromEntries(Object.entries(module).filter(([, value]) => typeof value !== "function"));

test("the step names that the runtime and the CLI read are unchanged", () => {
  expect(namesIn(runtimeNames)).toEqual({
    claimStep: "claim",
    cordonStep: "cordon",
    drainStep: "drain",
    guardQuestionPrefix: "ask: ",
    settleStep: "settle",
    uncordonStep: "uncordon",
  });
});

test("the step names that runbooks, guards and controllers read are unchanged", () => {
  expect(namesIn(journals)).toEqual({
    afterCut: "note the leases of the others",
    agentsStep: "note its DaemonSets",
    bootIdStep: "note its boot id",
    cephBlocklistStep: "Ceph's blocklist has cooled down",
    chanceToReturn: "give it a chance to return",
    clusterAnswersStep: "the cluster's API answers",
    coldStartWait: "the site lost power: waiting for lightsout cold-start",
    cutQuestion: "agree to cut its mains",
    devicesStep: "GPUs allocatable",
    drillOrderStep: "find the order",
    evidenceStep: "collect evidence",
    forcedPrefix: "forced cycle: ",
    gpuJobsStep: "find its GPU jobs",
    hostWait: "its host is back",
    hungPrefix: "its reboot hangs: ",
    installerStep: "its installer has ended",
    jobWaitSteps: {
      jobs: "Wait for the running Jobs to end",
      health: "Wait for a healthy cluster before the drain",
      quiet: "Wait for the end of quiet hours before the drain",
    },
    manualFencePrefix: "manual fence ",
    manualRebootStep: "waiting for you to reboot it from inside",
    mayForceSteps: ["check that it may be forced off", "check that it may still be forced off", "check that no pod was left"],
    noPodsStep: "why it takes no pods",
    nothingAnswers: "nothing on it answers",
    orderQuestion: "agree to the order",
    outletListPrefix: "which outlets to switch",
    plugInWait: "wait until it is plugged in",
    powerOffStep: "power off",
    powerOnQuestion: "bring it back",
    powerOnStep: "power on",
    quarantineStep: "quarantine it for its check",
    readySteps: {
      returned: "Node Ready and GPUs allocatable",
      woken: "Node Ready",
      repaired: "it serves, and the cause is gone",
    },
    releasedStep: "its pods and volumes are gone",
    restorePrefix: "restore its old configuration: ",
    rolloutStoppingStep: "Wait for the machines in progress, and then stop",
    silentTalosStep: "check whether Talos is silent",
    snapshotStep: "take a snapshot of etcd and verify it",
    storeStep: "write it to the disk",
    systemStep: "note what it runs",
    talosFaultSuffix: ": why not",
    targetStep: "what it should run",
    trialStep: "try the configuration",
    turnStep: "let other machines start first",
    unappliedStep: "note its unapplied kernel settings",
    wakePrefix: "wake: ",
    witnessesStep: "note which other nodes serve",
  });
  expect(journals.levelPrefix("reboot")).toBe("reboot: ");
});

test.each([
  ["validate the approved change", changeStep],
  ["flash: verify", verifyStep("flash")],
  ["wait until Proxmox can start guests", hostIsBackStep],
  ["start the guest vm-1", guestStepOf("vm-1")],
  ["start it to list its disks", listDisksStep],
  ["approve the power cycles", quorumApproval.asked],
  ["recover cp-1", childStepOf("cp-1")],
])("the step %j, which is defined beside its rules, keeps its name", (stored, name) => {
  expect(name).toBe(stored);
});
