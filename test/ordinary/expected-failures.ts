/** The cells that are known to fail, each with the rules that it may break. Remove a line with its fix. */
export const expectedFailures: Readonly<Record<string, readonly string[]>> = {
  // The BMC is dark, and the phone does not suggest `attest`.
  "failures / supply, 2 h / quick": ["pods late"],
  "failures / supply, 2 h / slow": ["pods late"],
  "failures / supply, 2 h / lossy": ["pods late"],
  "failures / supply, 2 h / AMT": ["pods late"],
  // After a failed wake, the phone no longer suggests `attest`.
  "failures / supply, 2 h / WoL": ["pods late", "too many actions"],
  "failures / never boots / WoL": ["pods late", "too many actions"],
  // After `attest`, the recovery waits again, and asks twice.
  "failures / supply, 2 h / none": ["pods late", "too many actions"],
  // The phone also advises powering the machine on while its attestation counts, so a machine that is on gets the taint.
  "failures / never boots / none": ["pods late", "too many actions", "unsafe act"],
  // The alarm ends with the refused recovery, and begins again five minutes later.
  "control plane / cord, 10 min / none": ["false all-clear"],
};
