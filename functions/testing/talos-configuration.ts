import type { ApplyMode, ConfigAnswer, Talos } from "#adapters/os/port.ts";
import { UnsupportedError } from "#events";
import { differences, lineOf } from "./configs.ts";
import { minorOf, systemVolumesOf } from "./system.ts";
import type { TalosContext } from "./talos-context.ts";

type Calls =
  | "configuration"
  | "storedConfiguration"
  | "diffConfiguration"
  | "judgeConfiguration"
  | "dryRun"
  | "applyConfiguration"
  | "unappliedSettings"
  | "volumes";

/** The configuration calls of a fake Talos. `take` throws if Talos refuses a configuration, and `diff` is a dry run of applying it. */
export function createFakeConfiguration(
  context: TalosContext,
): Required<Pick<Talos, Calls>> & { take(config: string): void; diff(config: string): ConfigAnswer } {
  const { machine, around, read, act, begin, fail } = context;
  const { name, system, did } = machine;
  const { faults } = system;
  const minor = () => minorOf(system.running?.version ?? "");
  /** The boot in which the configuration was last written to the disk. */
  let storedIn: string | undefined;
  /** Identifies the timer that reverts a configuration applied in `try` mode. */
  let trial: object | undefined;

  // Until it is installed, Talos looks for the install disk among its own (RuntimeValidate in v1alpha1_validation.go, v1.13.9).
  const missingDisk = (config: string) => {
    const wanted = lineOf(config, "disk");
    const isFound = wanted === undefined || system.disks.some(({ serial, wwid }) => serial === wanted || wwid === wanted);
    return system.stage === "installing" && !isFound ? "no disks matched the expression" : undefined;
  };
  const judge = (config: string) =>
    faults.refusesConfig ??
    (config.includes("machine:") ? (lineOf(config, "mistake") ?? missingDisk(config)) : "the v1alpha1 document is missing");
  const needsReboot = (config: string) =>
    minor() < 14 && ["files", "badFile"].some((key) => lineOf(config, key) !== lineOf(system.configuration, key));
  const take = (config: string) => {
    const refusal = judge(config);
    if (refusal !== undefined) throw fail("apply-config", "LO_TALOS_REFUSED", "none", refusal);
  };
  const configure = (config: string | undefined) => {
    system.configuration = config;
    system.configuredAt = around.timeline.now();
  };
  const diff = (config: string): ConfigAnswer => {
    take(config);
    const lines = differences(system.configuration ?? "", config);
    return { mode: "no-reboot", details: lines.length > 0 ? lines.join("\n") : "No changes.", warnings: [] };
  };
  /**
   * Returns the apply mode that Talos uses. Any request in a mode other than `try`, even a dry run, stops the timer that reverts a trial.
   */
  const admit = (config: string, mode: ApplyMode): ApplyMode => {
    if (mode !== "try") trial = undefined;
    take(config);
    if (mode === "auto") return needsReboot(config) || (faults.autoReboots && minor() < 14) ? "reboot" : "no-reboot";
    if ((mode === "try" || mode === "no-reboot") && needsReboot(config))
      throw fail("apply-config", "LO_TALOS_REFUSED", "none", "this config change can't be applied in immediate mode");
    return mode;
  };
  const tryOut = (config: string, ms: number) => {
    const before = system.configuration;
    const boot = machine.kernel();
    const timer = {};
    trial = timer;
    system.staged ??= before;
    configure(config);
    around.timeline.after(ms, () => trial === timer && machine.kernel() === boot && configure(before));
  };

  return {
    take,
    diff,
    configuration: () => read("configuration", () => system.configuration ?? ""),
    storedConfiguration: () =>
      read("stored configuration", () =>
        minor() >= 10 && storedIn === machine.kernel() ? (system.staged ?? system.configuration) : undefined,
      ),
    // Talos 1.13.9 stays ready even if it cannot apply these settings (kernel_param_spec.go and kernel_module_spec.go in
    // internal/app/machined/pkg/controllers/runtime).
    unappliedSettings: () =>
      read("kernel settings", () => ({
        parameters: (lineOf(system.configuration, "badSysctl")?.split(" ") ?? []).map((key) => `proc.sys.${key}`),
        modules: lineOf(system.configuration, "badModule")?.split(" ") ?? [],
      })),
    // A plain volume that is to be encrypted stays ready until the next boot, as recorded in `config-effects-1.13`.
    volumes: () =>
      read("volumes", () =>
        systemVolumesOf(system).map((volume) => ({
          name: volume,
          isReady: machine.boot.mistakes().badVolume !== volume,
          isEncrypted: false,
        })),
      ),
    diffConfiguration: (config, mode) => read("apply-config --dry-run", () => ({ ...diff(config), mode: admit(config, mode) })),
    judgeConfiguration: (config) => read("apply-config --dry-run", () => judge(config)),
    dryRun: (config) =>
      read("apply-config --dry-run", () => {
        const refusal = judge(config);
        return refusal === undefined ? { needsReboot: needsReboot(config) } : { refusal, needsReboot: false };
      }),
    async applyConfiguration(permit, config, { mode: asked, tryMs = 60_000 }) {
      if (asked === "reboot" && minor() >= 14)
        throw new UnsupportedError(name, "apply-config --mode reboot", "Talos 1.14 no longer supports it");
      return await act(permit, "apply-config", () => {
        const mode = admit(config, asked);
        did.apply += 1;
        if (mode === "try") tryOut(config, tryMs);
        else {
          storedIn = machine.kernel();
          system.staged = mode === "staged" ? config : undefined;
          if (mode !== "staged") configure(config);
        }
        if (mode === "reboot") begin("rebooting", "kexec");
        return { mode, details: "Applied configuration", warnings: [] };
      });
    },
  };
}
