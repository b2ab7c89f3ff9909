/** The machines that have outlets, in a site that has any. `drilled`: its outlets are proven at the start. */
export const fed: Readonly<Record<string, { readonly outlets: number; readonly bmc: boolean; readonly drilled: boolean } | undefined>> = {
  "cp-2": { outlets: 1, bmc: true, drilled: true },
  "worker-1": { outlets: 1, bmc: false, drilled: true },
  "worker-2": { outlets: 1, bmc: false, drilled: false },
  "worker-3": { outlets: 2, bmc: true, drilled: true },
  "worker-5": { outlets: 2, bmc: true, drilled: false },
};

/** What the outlets of the machine with this number add to its keys in lightsout.yaml. */
export function mainsYaml(name: string, number: number): string {
  const plugs = Array.from({ length: fed[name]?.outlets ?? 0 }, (_, supply) => `{ kind: shelly, address: 10.0.${30 + supply}.${number} }`);
  return plugs.length === 0 ? "" : `\n    mains: [${plugs.join(", ")}]`;
}
