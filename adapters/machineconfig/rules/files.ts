import { posix } from "node:path";
import { at, maps } from "../documents.ts";
import { textOf } from "../scalars.ts";
import { error, type Rule } from "./rule.ts";

/** Talos merges this file into the configuration of the container runtime. */
export const criCustomization = "/etc/cri/conf.d/20-customization.part";

const canCreate = (path: string): boolean =>
  /^\/*var\//.test(path) || path === criCustomization || posix.dirname(posix.normalize(path)) === "/etc/kubernetes/manifests";

/**
 * Files that pass Talos's validation and stop its boot. See `WriteUserFiles` in
 * internal/app/machined/pkg/runtime/v1alpha1/v1alpha1_sequencer_tasks.go, Talos 1.9 to 1.14.
 */
export const fileRule: Rule = ({ main, release }) =>
  maps(at(main, "machine", "files")).flatMap(({ op, path }, index) => {
    const place = `machine.files.${index}`;
    if (op !== "create" && op !== "overwrite" && op !== "append")
      return error("file-stops-boot", `${place}.op`, "A missing or unknown operation stops the boot", "Use create, overwrite or append");
    if (op !== "create" || canCreate(textOf(path) ?? "")) return [];
    const forEtc = release.kinds.has("EtcFileConfig") ? ". For a new file in /etc, use an EtcFileConfig document" : "";
    const fix = `Use a path under /var, or op: overwrite if the file exists in the Talos image${forEtc}`;
    return error("file-stops-boot", `${place}.path`, "Talos cannot create a file outside /var, and stops its boot", fix);
  });
