// Talos 1.14 can boot from an array that a RAIDArrayConfig creates. The install selector then names the array, and none of its disks.
import { at, type Document, kindOf, mainOf } from "../documents.ts";
import { type ConfigProblem, warning } from "./rule.ts";

/** Matches `/dev/disk/by-id/md-name-talos:boot`, `/dev/md127`, and a test for the members of an array. */
const namesArray = /\bmd(\b|\d)|secondary_disks/;
const namesDisk = /disk\.(serial|wwid)\b|\/dev\//;

/** Where the configuration selects the install disk by a path or an expression. */
function installTarget(documents: readonly Document[]): { readonly path: string; readonly text: string } {
  const unattended = kindOf(documents, "UnattendedInstallConfig");
  const install = at(mainOf(documents), "machine", "install");
  if (!unattended) return { path: "machine.install.disk", text: at(install, "diskSelector") ? "" : String(at(install, "disk") ?? "") };
  const text = String(at(unattended, "provisioning", "diskSelector", "match") ?? "");
  return { path: "UnattendedInstallConfig.provisioning.diskSelector.match", text };
}

export const installsOnMirror = (documents: readonly Document[]): boolean => namesArray.test(installTarget(documents).text);

/** What a declared `talos.disk` means for the arrays of a configuration. `documents` are the base with its patches. */
export function mirrorProblems(documents: readonly Document[]): ConfigProblem[] {
  const { path, text } = installTarget(documents);
  if (installsOnMirror(documents)) {
    const message = `${text} selects a RAID mirror, so talos.disk is ignored, and Lightsout cannot install or rebuild this machine`;
    return [warning("boot-mirror", path, message, "Install it with talosctl, or remove the mirror from its configuration")];
  }
  if (!kindOf(documents, "RAIDArrayConfig") || !kindOf(documents, "UnattendedInstallConfig") || namesDisk.test(text)) return [];
  const fix =
    'To boot from the array, write "/dev/disk/by-id/md-name-talos:<name>" in disk.symlinks. Otherwise, select the disk by its serial';
  return [
    warning("disk-replaced", path, "talos.disk replaces this selector, so Talos is installed on one disk and not on a RAID array", fix),
  ];
}
