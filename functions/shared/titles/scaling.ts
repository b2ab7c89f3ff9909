import type { TitleTable } from "./table.ts";

/** Putting machines to sleep and waking them. */
export const scalingTitles: TitleTable = {
  shown: {
    "wake {name}": "Wake $1",
    "the machines serve": "Wait until the machines are in service",
    "wake it all the same": "Approve waking the machine",
    "restore its Node": "Restore the Node",
    "let other machines start first": "Wait for other machines to start",
    "GPUs allocatable": "Wait until the GPUs are allocatable",
    "remove them": "Remove the timed wakes",
    "see that it may sleep": "Check that the machine may sleep",
    "finish its sleep": "Finish putting the machine to sleep",
    "keep it awake": "Keep the machine awake",
  },
  withResult: {
    "choose machines": "Choose the machines to wake",
    "work out when it starts": "Calculate the wake time",
  },
  bookkeeping: {
    "a person asks, so try again": "Reset earlier failed attempts",
    "find its timed wakes": "List the timed wakes",
    "see whether it sleeps": "Check whether the machine is asleep",
    "see whether it is noted as asleep": "Check whether the machine is recorded as asleep",
    "see that it sleeps": "Check that the machine is asleep",
    "see whether it slept": "Check whether the machine was asleep",
    "see that nobody has touched it": "Check for changes during sleep",
    "remember the answer": "Record the decision",
    "note when it was untouched": "Record the time of the check",
    "take a turn": "Reserve a start time",
    "note when it was on": "Record the power-on time",
    "it is awake": "Record that the machine is awake",
    "see whether an upgrade has proven that system": "Check whether the Talos image is verified",
    "what the API server runs": "Read the API server's version",
    "count its devices": "Count the devices",
    "what it was woken for": "List the pods that caused the wake",
    "its pods are there": "Wait for the pods to be scheduled",
    "write asleep": "Record that the machine is asleep",
    "note that it is off": "Record that the machine is off",
    "see whether an agreed cold start asks for it": "Check for an approved cold start",
  },
  variants: {
    "wake: {step}": "$1 (wake)",
  },
};
