import type { MachineRow, MachineVersions } from "#adapters/operator/port.ts";

type Program = "talos" | "kubernetes";

/** What a machine runs and what is declared, in words. `undefined` if neither is known. */
export function versionText(versions: MachineVersions | undefined, program: Program): string | undefined {
  const { declared, running } = versions?.[program] ?? {};
  if (running === undefined) return declared && `not known; ${declared} is declared`;
  const runs = versions?.lastKnown ? `${running} when last seen` : running;
  return declared === undefined ? runs : declared === running ? `${runs}, as declared` : `${runs}, but ${declared} is declared`;
}

/** The running version for a narrow column; `!` marks one that is not the declared one. */
export function versionCell({ versions }: MachineRow, program: Program): string | undefined {
  const { declared, running } = versions?.[program] ?? {};
  if (running === undefined) return declared && "?";
  return declared === undefined || declared === running ? running : `${running}!`;
}

/** Says what is declared: once for all machines that run it, and by name for those that do not. */
export function declaredLines(machines: readonly MachineRow[], some: (names: readonly string[]) => string): string[] {
  const declared = (program: Program, name: string) => {
    const versions = new Set(machines.flatMap(({ versions }) => versions?.[program].declared ?? []));
    return versions.size === 0 ? [] : `${name} ${some([...versions])}`;
  };
  const all = [declared("talos", "Talos"), declared("kubernetes", "Kubernetes")].flat();
  const drifted = [...Map.groupBy(machines, ({ versions }) => versions?.drift)].flatMap(([drift, alike]) =>
    drift === undefined ? [] : `  ! ${some(alike.map(({ name }) => name))}: ${drift}`,
  );
  return all.length === 0 ? [] : ["", `Declared: ${all.join("; ")}`, ...drifted];
}
