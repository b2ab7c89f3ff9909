import { Code } from "@connectrpc/connect";
import { refuse } from "./talos-rules.ts";

type Specs = Record<string, Record<string, string | number | boolean>>;

/** Hardware that a test adds to a simulated machine. */
export interface LabDevices {
  /** The specs of further resources, by id. */
  readonly links: Specs;
  readonly disks: Specs;
  /** Files and symbolic links, by path. */
  readonly sysfs: Record<string, string | { readonly link: string }>;
}

/** Like Talos's `List`: the directory itself comes first, and a missing one has no status code. */
export function listSysfs({ sysfs }: LabDevices, root: string): { name: string; relativeName: string; link?: string }[] {
  const below = Object.keys(sysfs).filter((path) => path.startsWith(`${root}/`));
  if (below.length === 0) refuse(Code.Unknown, `lstat ${root}: no such file or directory`);
  const names = new Set(below.flatMap((path) => path.slice(root.length + 1).split("/", 1)));
  const entries = [...names].sort().map((relativeName) => {
    const name = `${root}/${relativeName}`;
    return { name, relativeName, ...(typeof sysfs[name] === "object" && sysfs[name]) };
  });
  return [{ name: root, relativeName: "." }, ...entries];
}
