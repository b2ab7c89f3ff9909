import type { GpuFault, GpuSign } from "#events";
import { type Remedy, remedies, xidEntry, xidName } from "./xids.ts";

/** What a fault is, and what it needs. */
export interface GpuVerdict {
  readonly remedy: Remedy;
  /** Such as `Xid 79 (fallen off the bus)`. */
  readonly cause: string;
  /** The basis of the verdict, such as `NVIDIA's table says RESTART_BM`. */
  readonly why: string;
  /** Jobs on the other GPUs of the machine cannot be relied on either. */
  readonly fatalToAll: boolean;
}

type Sign = Pick<GpuSign, "source" | "kind" | "code" | "asks">;
type SignVerdict = Pick<GpuVerdict, "remedy" | "cause" | "why">;

/** Whether something has to be done to the machine or the card. */
export const needsRepair = ({ remedy }: Pick<GpuVerdict, "remedy">): boolean => remedy !== "none" && remedy !== "report";

/** Whether the sign is Xid 154, in which the driver names the recovery action that the GPU needs. */
export const isRecoveryAction = ({ code, kind, source }: Sign): boolean => source === "kernel" && kind === "xid" && code === 154;

/** Such as `Xid 48 (double-bit ECC error)`. Signs with the same cause belong to one fault. */
export function causeOf({ code, kind }: Sign): string {
  if (kind === "fallen-off") return xidName(79);
  if (kind === "init-failed") return "RmInitAdapter failed (the driver cannot start it)";
  if (code !== undefined) return kind === "sxid" ? `SXid ${code}` : xidName(code);
  return kind === "missing" ? "too few GPUs" : "reported unhealthy";
}

/** The cause of a fault without its explanation, such as `Xid 48`. Metric labels and ids contain this text, so it must never change. */
export function causeCodeOf(fault: GpuFault): string {
  const { cause } = judgeFault(fault);
  const sign = fault.signs.find((one) => causeOf(one) === cause);
  if (!sign) return "unknown";
  if (sign.kind === "fallen-off") return "Xid 79";
  if (sign.kind === "init-failed") return "RmInitAdapter failed";
  if (sign.code !== undefined) return `${sign.kind === "sxid" ? "SXid" : "Xid"} ${sign.code}`;
  return sign.kind === "missing" ? "too few GPUs" : "reported unhealthy";
}

/** The remedy that one sign calls for, assuming that the sign is true. */
export function judgeSign(sign: Sign): SignVerdict {
  const { asks, kind, source } = sign;
  const code = kind === "fallen-off" ? 79 : sign.code;
  const says = (remedy: Remedy, why: string): SignVerdict => ({ remedy, cause: causeOf(sign), why });
  const restarts = asks === "reset" || asks === "reboot";
  if (kind === "sxid") return restarts ? says("reboot", "it is fatal to the NVSwitch") : says("report", "it is not fatal");
  if (kind === "init-failed") return says("report", "the GPU count has not dropped, so the cause may be the wrong driver");
  if (isRecoveryAction(sign)) {
    if (restarts) return says("reboot", `the driver requests a ${asks === "reset" ? "GPU reset" : "reboot"} (Xid 154)`);
    return asks === "nothing"
      ? says("none", "the driver no longer requests a recovery action (Xid 154)")
      : says("report", "the driver does not request a reset");
  }
  if (code !== undefined && code !== 154) {
    const entry = xidEntry(code);
    // An Xid that is usually an application's error points to the card when it keeps coming back.
    if (asks === "service" && entry?.remedy === "none") return says("report", "NVSentinel recommends vendor support or diagnostics");
    return entry ? says(entry.remedy, `NVIDIA's table says ${entry.action}`) : says("report", "this code is not in the Xid table");
  }
  if (source === "nvsentinel" && restarts) return says("reboot", `NVSentinel recommends a ${asks}`);
  if (asks === "service") return says("report", "NVSentinel recommends vendor support");
  return says(
    "report",
    kind === "missing" ? "a lower GPU count alone does not confirm a fault" : "the evidence does not indicate a repair",
  );
}

const worst = <Found extends SignVerdict>(findings: readonly Found[]): Found | undefined =>
  findings.toSorted((a, b) => remedies.indexOf(b.remedy) - remedies.indexOf(a.remedy))[0];

/** How close in time an alert or an entry of the BMC must be to a lower count. */
const togetherMs = 3_600_000;

/**
 * The remedy for a sign that proves nothing alone, when GPUs are missing too. An alert counts only if it names an Xid, because the lower
 * count itself may have raised the alert.
 */
function besideCount(sign: GpuSign, missing: GpuSign): SignVerdict[] {
  const { asks, kind, lastAt, source } = sign;
  const why = "the machine has too few GPUs, and other evidence confirms a fault";
  if ((source === "hint" || source === "bmc") && Math.abs(lastAt - missing.lastAt) > togetherMs) return [];
  if (source === "hint") return [{ ...judgeSign(sign), why }].filter(needsRepair);
  const confirms = kind === "init-failed" || (kind === "unhealthy" && asks !== "service");
  return confirms ? [{ remedy: "reboot", cause: causeOf(sign), why }] : [];
}

/**
 * Judges a fault by its signs. The worst sign decides, and the driver's latest recovery action overrides the table. A hint proves nothing.
 * Neither does a lower count of GPUs, unless a second sign confirms it.
 */
export function judgeFault({ signs }: Pick<GpuFault, "signs">): GpuVerdict {
  const others = signs.filter((sign) => !isRecoveryAction(sign));
  const last = signs.filter(isRecoveryAction).at(-1);
  // If the driver withdrew its recovery action, that does not cover an Xid that came later.
  const isOvertaken = (action: GpuSign) =>
    others.some((sign) => sign.source === "kernel" && sign.lastAt > action.lastAt && needsRepair(judgeSign(sign)));
  const action = last && (needsRepair(judgeSign(last)) || !isOvertaken(last)) ? last : undefined;
  const table = worst(others.filter(({ source }) => source !== "hint").map(judgeSign));
  const fatalToAll = action?.asks === "reboot" || signs.some(({ asks, kind, source }) => source === "kernel" && kind === "sxid" && asks);
  // The driver has no recovery action for a cold cycle or a replacement, so the table decides those.
  if (table?.remedy === "cold-cycle" || table?.remedy === "replace") return { ...table, fatalToAll };
  if (action?.asks) return { ...judgeSign(action), ...(table && { cause: table.cause }), fatalToAll };
  if (table && needsRepair(table)) return { ...table, fatalToAll };

  const missing = others.find(({ kind }) => kind === "missing");
  const second = missing && worst(others.flatMap((sign) => besideCount(sign, missing)));
  if (second) return { ...second, fatalToAll };
  const hinted = worst(others.filter(({ source }) => source === "hint").map(judgeSign));
  const unproven: SignVerdict = {
    remedy: "report",
    cause: hinted?.cause ?? "unknown",
    why: "the fault is reported only by another program, or the evidence is old",
  };
  return { ...(table ?? (action && judgeSign(action)) ?? unproven), fatalToAll };
}

/** Whether the fault needs a repair. */
export const isSerious = (fault: Pick<GpuFault, "signs">): boolean => needsRepair(judgeFault(fault));

/** Whether the kernel has said that the driver could not start the GPU. */
export const hasFailedToStart = ({ signs }: Pick<GpuFault, "signs">): boolean =>
  signs.some(({ kind, source }) => kind === "init-failed" && source === "kernel");
