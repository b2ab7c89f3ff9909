import type { TitleTable } from "./table.ts";

/** Firmware updates and BIOS settings. */
export const firmwareTitles: TitleTable = {
  shown: {
    "approve the changes": "Approve the changes",
    "update {name}": "Start updating $1",
    "update {name}: its end": "Updating $1",
    "BIOS settings": "Change the BIOS settings",
    "{text} update to {label}": "Update $1 to $2",
    "the BMC has written the image": "Wait for the BMC to write the image",
    "the BMC has staged them": "Wait for the BMC to stage the settings",
    "confirm the end of the flash": "Confirm the end of the flash",
    "compare the BIOS settings": "Check whether the update changed BIOS settings",
    "restart the BMC": "Restart the BMC",
    verify: "Verify the change",
  },
  withResult: {
    "whose firmware differs": "Plan the rollout",
  },
  bookkeeping: {
    "validate the approved change": "Validate the approved change",
    "validate it again after the drain": "Validate the change again after the drain",
    "check it for drift": "Request a drift check",
    compare: "Compare with the declared settings",
    "note the BMC's jobs": "List the BMC's jobs",
    "note the BIOS settings": "Record the BIOS settings",
    "compare the BIOS settings again": "Compare the BIOS settings again",
    "protect the flash until you answer": "Protect the flash until you answer",
    "the BMC shows no running task": "Check that the BMC shows no running task",
    "it is up": "Wait for the machine to boot",
    "protect the boot": "Protect the boot from power actions",
    "record the end of the boot": "Record the end of the boot",
    "record the end of the flash": "Record the end of the flash",
    "record that the BMC is back": "Record that the BMC is back",
    "check whether its drill is outdated": "Check whether a new drill is needed",
    "read its identity": "Identify the machine",
    "store the result": "Store the result",
    "publish the passed drill": "Publish the passed drill",
  },
  variants: {
    "BIOS settings: {step}": "$1 (BIOS settings)",
    "{text} update to {label}: {step}": "$3 ($1 update)",
    "not updated: {step}": "$1",
    "while it is off: {step}": "$1",
  },
};
