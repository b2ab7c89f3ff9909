/** The levels of a repair, the gentlest first. `restart` is that of the kubelet or of an extension's service. */
export const repairLevels = ["restart", "reboot", "power-cycle"] as const;
export type RepairLevel = (typeof repairLevels)[number];
