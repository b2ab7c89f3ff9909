import { DeviceError, RefusedError, UnsupportedError } from "#events";
import type { Ports } from "../define.ts";
import { controlPlanesOf } from "../etcd-picture.ts";
import { type DiskPlan, targetOf } from "./disks.ts";

type Asking = Pick<Ports, "inventory" | "configs" | "talos">;

/** What a person must know about a configuration that the release to be installed has not checked. Empty if it has. */
export type Doubts = {
  /** The release, such as `v1.14`. */
  readonly unchecked?: string;
  /** What another release says against the configuration. It may only lack a new feature. */
  readonly objection?: string;
};

const releaseOf = (version: string) => version.split(".", 2).join(".");

/**
 * Has Talos check a machine's new configuration in a dry run, and refuses if the release to be installed does. The machine itself is asked
 * first. If it is silent or runs another release, the control planes are asked, which have the cluster's secrets anyway. A machine in
 * maintenance is not authenticated, so only an act sends it a configuration.
 *
 * @param disks as they were read just now, which has proven the identity of a machine that answers
 */
export async function demandAccepted(machine: string, disks: DiskPlan, ports: Asking, signal: AbortSignal): Promise<Doubts> {
  const release = releaseOf(disks.version ?? ports.configs.declared(machine).version);
  const { text } = await ports.configs.render(machine, targetOf(disks));
  const itself = disks.unread === undefined ? [machine] : [];
  let objection: string | undefined;
  for (const judges of [itself, controlPlanesOf(ports).filter((name) => name !== machine)]) {
    const answers = await Promise.all(judges.map((judge) => dryRun(judge, text, ports, signal)));
    const binding = answers.find((answer) => answer?.release === release);
    if (binding?.refusal !== undefined) {
      throw new RefusedError(`The configuration of ${machine} is wrong. ${binding.refusal}`, {
        code: "LO_MACHINE_CONFIG",
        hint: "Correct its base or its patches. Nothing was installed",
      });
    }
    if (binding) return {};
    objection ??= answers.find((answer) => answer?.refusal !== undefined)?.refusal;
  }
  return { unchecked: release, ...(objection !== undefined && { objection }) };
}

/** Returns `undefined` if the machine cannot be asked. */
async function dryRun(judge: string, config: string, ports: Asking, signal: AbortSignal) {
  try {
    const talos = ports.talos.of(judge);
    const { tag } = await talos.version(signal);
    const why = await talos.judgeConfiguration(config, signal);
    return { release: releaseOf(tag), refusal: why === undefined ? undefined : `Talos ${tag} on ${judge} refuses it: ${why}` };
  } catch (error) {
    if (error instanceof DeviceError || error instanceof UnsupportedError) return undefined;
    throw error;
  }
}
