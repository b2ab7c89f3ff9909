import { resolve } from "node:path";
import { parseArgs } from "node:util";

const stepNames = ["diff", "apply", "bad-apply", "repair", "snapshot", "upgrade"] as const;
export type StepName = (typeof stepNames)[number];

export const usage = `Usage: npm run test:talos -- --talosconfig <file> --kubeconfig <file> --cluster <name> --to <version>

Reconfigures, breaks and upgrades a worker. Use it only on a disposable cluster.

  --talosconfig <file>        with the role os:admin
  --kubeconfig <file>         an administrator's, with a certificate or a token
  --cluster <name>            the clusterName in the control planes' configuration
  --to <version>              the Talos version for the step upgrade
  --worker <node>             default: the first worker
  --steps <a,b>               default: ${stepNames.join(",")}. init always runs
  --hang-kubelet <program>    for the step repair: gets the Node's name, and makes its kubelet hang
  --bmc <address>             may be repeated; needs --bmc-user <name> and --bmc-password-file <file>
  --minutes <number>          the timeout of each command and each wait; default 45`;

export interface Options {
  readonly talosconfig: string;
  readonly kubeconfig: string;
  readonly cluster: string;
  readonly to: string;
  readonly worker: string | undefined;
  readonly steps: readonly StepName[];
  readonly hangKubelet: string | undefined;
  readonly bmcs: { readonly addresses: readonly string[]; readonly user: string; readonly passwordFile: string } | undefined;
  readonly minutes: number;
}

/** Reads the flags. Nothing that selects a cluster has a default. Relative paths begin at `folder`. */
export function readOptions(args: string[], folder: string): Options {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args,
    options: {
      talosconfig: text,
      kubeconfig: text,
      cluster: text,
      to: text,
      worker: text,
      steps: text,
      minutes: text,
      "hang-kubelet": text,
      bmc: { ...text, multiple: true },
      "bmc-user": text,
      "bmc-password-file": text,
    },
  });
  type Flag = Exclude<keyof typeof values, "bmc">;
  const required = (flag: Flag): string => {
    if (values[flag]) return values[flag];
    throw new Error(`--${flag} is required`);
  };
  const file = (flag: Flag): string => resolve(folder, required(flag));
  const chosen: readonly string[] = values.steps?.split(",") ?? stepNames;
  const unknown = chosen.find((name) => !["init", ...stepNames].includes(name));
  if (unknown !== undefined) throw new Error(`--steps has the unknown step "${unknown}"`);
  const minutes = Number(values.minutes ?? 45);
  if (!Number.isInteger(minutes) || minutes < 1) throw new Error(`--minutes is "${values.minutes}", not a positive whole number`);
  return {
    talosconfig: file("talosconfig"),
    kubeconfig: file("kubeconfig"),
    cluster: required("cluster"),
    to: chosen.includes("upgrade") ? required("to").replace(/^v?/, "v") : "",
    worker: values.worker,
    steps: stepNames.filter((name) => chosen.includes(name)),
    hangKubelet: values["hang-kubelet"] && file("hang-kubelet"),
    bmcs: values.bmc && { addresses: values.bmc, user: required("bmc-user"), passwordFile: file("bmc-password-file") },
    minutes,
  };
}
