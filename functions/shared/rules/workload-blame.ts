/**
 * How many of a workload's machines must fail before the workload is suspected: a quarter. A large workload is present at most failures,
 * whatever their cause. A workload of unknown size counts as small.
 */
export const failuresToBlame = (machines = 0): number => Math.ceil(machines / 4);
