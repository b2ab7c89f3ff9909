/**
 * What a fault needs, from least to most. `none`: nothing, because it is the application's own error. `report`: operators are notified, and
 * nothing else is done. `reboot`: a reboot through the firmware, used because Talos cannot reset a GPU. `replace`: no restart helps.
 */
export const remedies = ["none", "report", "reboot", "cold-cycle", "replace"] as const;
export type Remedy = (typeof remedies)[number];

/** The source of the table, and when the table was last compared with it. */
export const xidSource = { url: "https://docs.nvidia.com/deploy/xid-errors/analyzing-xid-catalog.html", read: "2026-12" } as const;

const from = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, index) => first + index);

/** NVIDIA's immediate action for each Xid, and the remedy that follows from it on a machine with Talos. */
const table: readonly { readonly action: string; readonly remedy: Remedy; readonly xids: readonly number[] }[] = [
  {
    action: "RESTART_APP",
    remedy: "none",
    xids: [8, 11, 13, 25, 31, 32, ...from(39, 41), 60, ...from(68, 72), ...from(75, 77), 80, ...from(82, 86), 88, 89, 94],
  },
  { action: "RESTART_APP", remedy: "none", xids: [...from(96, 105), ...from(126, 135), 139, 159] },
  // 45 only says that the driver has cleaned up after another Xid, or after a process that was killed.
  { action: "IGNORE", remedy: "none", xids: [43, 44, 45, 66, 67, 93, 121, 137, 160, 161] },
  // Nothing has to be done now, but the card is wearing out or misconfigured. 171 and 172 are details of 48.
  { action: "IGNORE", remedy: "report", xids: [63, 92, 157, ...from(163, 165), 168, 171, 172] },
  { action: "UPDATE_SWFW", remedy: "report", xids: [78] },
  { action: "RESET_GPU", remedy: "reboot", xids: [46, 48, 62, 64, 95, 109, 119, 120, 136, 140, 143, 155, 156, 158] },
  { action: "WORKFLOW_NVLINK_ERR", remedy: "reboot", xids: [74] },
  // Each of these has fatal and harmless forms. With a fatal one the driver asks for a reset, by Xid 154.
  { action: "WORKFLOW_NVLINK5_ERR", remedy: "report", xids: from(144, 150) },
  { action: "RESTART_VM", remedy: "reboot", xids: [151] },
  { action: "RESTART_BM", remedy: "cold-cycle", xids: [79] },
  // NVIDIA's description of Xid 110 asks for a cold reset.
  { action: "RESET_GPU", remedy: "cold-cycle", xids: [110] },
  { action: "CHECK_MECHANICALS", remedy: "replace", xids: [54] },
  // Errors of the video encoders. The rest of the card goes on working.
  { action: "CONTACT_SUPPORT", remedy: "report", xids: [47, 65, 73, 142] },
];

const meanings: Readonly<Record<number, string>> = {
  46: "the GPU stopped processing",
  48: "double-bit ECC error",
  54: "auxiliary power is not connected",
  62: "a micro-controller halted",
  63: "a memory row will be remapped",
  64: "a memory row could not be remapped",
  74: "NVLink error",
  79: "fallen off the bus",
  92: "many single-bit ECC errors",
  95: "uncontained memory error",
  109: "a context switch timed out",
  110: "security fault",
  119: "the GSP does not answer",
  120: "GSP error",
  140: "unrecovered ECC error",
  143: "the GPU could not be initialised",
  154: "the driver asks for a recovery",
};

const byCode = new Map(table.flatMap(({ action, remedy, xids }) => xids.map((xid) => [xid, { action, remedy }] as const)));

/** NVIDIA's action and our remedy; `undefined` for a code that the table lacks. */
export const xidEntry = (code: number): { readonly action: string; readonly remedy: Remedy } | undefined => byCode.get(code);

/** Such as `Xid 79 (fallen off the bus)`. */
export const xidName = (code: number): string => (meanings[code] ? `Xid ${code} (${meanings[code]})` : `Xid ${code}`);
