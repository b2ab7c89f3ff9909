import { ImageNotFoundError, type Talos } from "#adapters/os/port.ts";
import { UnsupportedError } from "#events";
import { installBeside, minorOf, slotOf } from "./system.ts";
import type { TalosContext } from "./talos-context.ts";

type Calls = "pullImage" | "upgrade" | "rollback" | "upgradePending" | "lastUpgrade";

/** Upgrades of one fake machine: through the lifecycle service from Talos 1.13 on, through the legacy call before that. */
export function createFakeUpgrades(context: TalosContext): Pick<Talos, Calls> {
  const { machine, around, act, read, begin, fail, sleep } = context;
  const { name, system, did } = machine;
  const { faults } = system;
  const running = () => system.running?.version ?? "";
  const requireSlot = (image: string) => {
    const slot = slotOf(image);
    if (slot) return slot;
    throw new ImageNotFoundError(name, `failed to pull ${image}: not found`, "upgrade");
  };
  /** The installer's own check: the running version may be at most two minor versions older than the new one, or one newer. */
  const fits = (version: string) => minorOf(running()) >= minorOf(version) - 2 && minorOf(running()) <= minorOf(version) + 1;
  const exitOf = (image: string) => (fits(requireSlot(image).version) ? faults.installerExit : 1);
  // The lifecycle service does not reload META after its installer (internal/app/lifecycle/lifecycle.go, v1.13.0 and v1.14.0-rc.1).
  // The older upgrade sequence does (ReloadMeta in v1alpha1_sequencer.go, v1.9.0 and v1.12.11).
  const hasLoadedMeta = (): boolean => minorOf(running()) < 13 || system.next === system.active;

  return {
    upgradePending: () => read("upgrade pending", () => system.upgradePending && hasLoadedMeta()),
    lastUpgrade: () => read("last upgrade", () => system.lastUpgrade),
    pullImage: (image) =>
      read("image pull", () => {
        if (faults.pullFails !== undefined) throw fail("image pull", "LO_TALOS_REFUSED", "none", faults.pullFails);
        requireSlot(image);
        system.pulled.add(image);
        return image;
      }),
    async upgrade(permit, image, { force = false, reboot = "default", stage = false } = {}) {
      if (minorOf(running()) < 13) {
        return await act(permit, "upgrade", () => {
          const slot = requireSlot(image);
          if (!force && around.etcd.of(name) && (around.etcd.members.length === 2 || !around.etcd.quorate()))
            throw fail("upgrade", "LO_TALOS_REFUSED", "none", "etcd is not healthy enough for an upgrade");
          did.upgrade += 1;
          const receipt = begin("upgrading", reboot === "power-cycle" ? "firmware" : "kexec", () => {
            if (!stage) machine.pods = machine.pods.filter((pod) => pod.daemonSet || pod.mirror);
            if (exitOf(image) === 0) installBeside(system, slot);
          });
          return { ...receipt, api: "legacy", reboots: true, log: [] };
        });
      }
      if (reboot !== "default" || stage)
        throw new UnsupportedError(name, "upgrade with reboot or stage", "from Talos 1.13 it only installs");
      const slot = await act(permit, "upgrade", () => {
        if (!system.pulled.has(image)) throw fail("upgrade", "LO_TALOS_REFUSED", "none", `image ${image} is not in the store`);
        if (system.lastUpgrade && system.lastUpgrade.exitCode === undefined)
          throw fail("upgrade", "LO_TALOS_REFUSED", "none", "another installation/upgrade is already in progress");
        did.upgrade += 1;
        const found = requireSlot(image);
        const kernel = machine.kernel();
        const started = { id: String(did.upgrade), image };
        system.lastUpgrade = started;
        // The installer outlives its client (detachedCtx in internal/app/lifecycle/container.go, v1.13.9).
        around.timeline.after(faults.installMs, () => {
          if (machine.kernel() !== kernel || !machine.answers()) return;
          system.lastUpgrade = { ...started, exitCode: exitOf(image) };
          if (exitOf(image) === 0) installBeside(system, found);
        });
        return found;
      });
      const kernel = machine.kernel();
      await sleep(faults.installMs, permit.signal).catch((error: unknown) => {
        throw fail("upgrade", "LO_TALOS_TIMEOUT", "unknown", `no answer in time: ${String(error)}`);
      });
      if (machine.kernel() !== kernel || !machine.answers())
        throw fail("upgrade", "LO_TALOS_UNREACHABLE", "unknown", "the connection ended before the answer");
      const exit = exitOf(image);
      if (exit !== 0) throw fail("upgrade", "LO_TALOS_REFUSED", "unknown", `the installer failed with exit code ${exit}`);
      return {
        did: "sent",
        answer: "the installer ended with exit code 0",
        api: "lifecycle",
        reboots: false,
        log: [`installed ${slot.version}`],
      };
    },
    rollback: (permit) =>
      act(permit, "rollback", () => {
        const other = system.active === "a" ? "b" : "a";
        if (!system.slots[other]) throw fail("rollback", "LO_TALOS_REFUSED", "unknown", "previous UKI not found");
        did.rollback += 1;
        return begin("rebooting", "kexec", () => {
          system.next = other;
          system.upgradePending = false;
        });
      }),
  };
}
