import { Code } from "@connectrpc/connect";
import { type ApplyConfigurationRequest, ApplyConfigurationRequest_Mode as Mode } from "#adapters/os/talos/gen/machine_pb.ts";
import type { LabScene } from "./talos-api.ts";
import { readLabConfig } from "./talos-config.ts";
import { nameOf, refuse } from "./talos-rules.ts";
import { selectDisk } from "./talos-storage.ts";
import { invalid, needsReboot, unreadable } from "./talos-validation.ts";

const summaries: Readonly<Record<number, string>> = {
  [Mode.REBOOT]: "Applied configuration with a reboot",
  [Mode.STAGED]: "Staged configuration to be applied after the next reboot",
};

/** Checks a configuration, and takes it unless this is a dry run. */
export function applyConfiguration(scene: LabScene, { data, dryRun, mode: asked, tryModeTimeout }: ApplyConfigurationRequest) {
  const { os } = scene;
  if (os.faults.busyApplies-- > 0) refuse(Code.FailedPrecondition, "another apply configuration is already in progress");
  // Also a dry run does this, and a configuration that is refused.
  if (asked !== Mode.TRY) os.endTrial();
  const text = new TextDecoder().decode(data);
  // Before 1.13 a smaller service answers in maintenance.
  const isSmall = os.config === undefined && scene.minor() < 13;
  if (isSmall && asked === Mode.STAGED)
    refuse(Code.Unimplemented, "apply configuration --mode='staged' is not supported in maintenance mode");
  const unread = unreadable(text);
  if (isSmall && unread) refuse(Code.Unknown, `failed to parse config: ${unread}`);
  const wrong = unread ?? invalid(text, os.running().version);
  if (wrong) refuse(Code.InvalidArgument, wrong);
  const { complete, install } = readLabConfig(text) ?? {};
  // Until it is installed, Talos looks for the install disk among its own (1.13.9: RuntimeValidate in v1alpha1_validation.go).
  if (os.stage() === "installing" && typeof selectDisk(os.storage.disks, install) === "string")
    refuse(Code.InvalidArgument, "no disks matched the expression");
  if (os.config !== undefined && !complete) {
    const hint = "did you mean to patch the machine config instead?";
    refuse(Code.InvalidArgument, `the applied machine configuration doesn't contain v1alpha1 config, ${hint}`);
  }
  const mode = modeFor(scene, asked, text);
  const summary = summaries[mode] ?? "Applied configuration without a reboot";
  if (dryRun && isSmall) return { modeDetails: "Dry run summary:\nNode is running in maintenance mode and does not have a config yet." };
  if (dryRun)
    return { mode, modeDetails: `Dry run summary:\n${summary} (skipped in dry-run).\nConfig diff:\n\n${diff(os.config ?? "", text)}` };

  scene.effects.push(`apply ${nameOf(Mode, asked)}`);
  if (os.config === undefined || os.stage() === "installing") {
    if (complete) os.configure(text);
  } else if (mode === Mode.STAGED) os.storage.config = text;
  else if (mode !== Mode.TRY) os.config = text;
  else os.tryConfig(text, tryModeTimeout ? Number(tryModeTimeout.seconds) * 1000 + tryModeTimeout.nanos / 1e6 : 60_000);
  if (mode !== Mode.TRY) os.stored = text;
  if (mode === Mode.REBOOT) os.begin("reboot", "kexec", { takesOver: true });
  return isSmall ? {} : { mode, modeDetails: summary };
}

function modeFor({ minor, os: { config } }: LabScene, asked: Mode, text: string): Mode {
  if (config === undefined) return asked === Mode.AUTO || asked === Mode.REBOOT ? Mode.NO_REBOOT : asked;
  if (asked === Mode.REBOOT && minor() >= 14) refuse(Code.Unimplemented, "apply mode REBOOT is not supported");
  const reboots = minor() < 14 && needsReboot(config, text);
  if (asked === Mode.AUTO) return reboots ? Mode.REBOOT : Mode.NO_REBOOT;
  if (reboots && (asked === Mode.NO_REBOOT || asked === Mode.TRY))
    refuse(Code.InvalidArgument, `this config change can't be applied in immediate mode\ndiff:\n${diff(config, text)}`);
  return asked;
}

function diff(before: string, after: string): string {
  const [old, young] = [before.split("\n"), after.split("\n")];
  const gone = old.filter((line) => !young.includes(line)).map((line) => `-${line}`);
  const come = young.filter((line) => !old.includes(line)).map((line) => `+${line}`);
  return gone.length + come.length > 0 ? ["--- a", "+++ b", ...gone, ...come].join("\n") : "No changes.";
}
