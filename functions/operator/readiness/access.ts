import { wrongDateRemedy } from "#adapters/os/port.ts";
import {
  applyManifest,
  type Controller,
  DeviceError,
  encodeToken,
  explain,
  ignoreDeviceFailure,
  lightsout,
  type Problem,
  problemId,
  type RuntimeContext,
} from "#events";
import { awaitsBootstrap } from "../../install/controllers/problems.ts";
import type { Ports } from "../../shared/define/define.ts";

type AccessPorts = Pick<Ports, "cluster" | "configs" | "inventory" | "kubeconfig" | "talos">;

/** A failure is confirmed after this time, because an API server that is starting rejects valid requests. */
const recheckMs = 60_000;
/** One machine that accepts the talosconfig is enough. At most this many are asked. */
const maxAsked = 3;

/**
 * Reports a kubeconfig or talosconfig that is rejected, and missing RBAC permissions. An open watch outlives its credentials, so only a new
 * request shows that. Every instance checks its own files.
 */
export function accessController(
  { clock, localProblems, picture }: Pick<RuntimeContext, "clock" | "localProblems" | "picture">,
  ports: AccessPorts,
  host: string,
): Controller {
  let confirmed: readonly Problem[] = [];
  let previous: readonly Problem[] = [];
  localProblems.report("access", () => confirmed);
  return {
    name: "access",
    task: "check its access to Kubernetes and Talos",
    runsOn: "all",
    everyMs: 3 * 60_000,
    async reconcile({ signal }): Promise<number | undefined> {
      const isNew = await awaitsBootstrap({ clock, picture }, ports);
      const found = (await Promise.all([isNew ? [] : checkKubernetes(ports, host, signal), checkTalos(ports, host, signal)])).flat();
      // A problem that was listed before a reload or restart needs no new confirmation.
      const listed = await picture.records("attention");
      confirmed = found.filter((one) => previous.some(({ kind }) => kind === one.kind) || listed.has(encodeToken(problemId(one))));
      previous = found;
      return found.length > 0 ? recheckMs : undefined;
    },
  };
}

async function checkKubernetes({ cluster }: AccessPorts, host: string, signal: AbortSignal): Promise<Problem[]> {
  // An API that does not answer has its own problem.
  const failure = await cluster.checkAccess(signal).catch(ignoreDeviceFailure);
  if (!failure) return [];
  const { blocksRecovery, cause, why } = failure;
  const common = { kind: cause, subject: host, severity: blocksRecovery ? "urgent" : "normal", why, machines: [] } as const;
  if (cause === "kubeconfig") {
    const what = `Lightsout on ${host} cannot log in to Kubernetes with its kubeconfig, so it cannot recover machines`;
    return [{ ...common, what, hands: "Replace the file set in cluster.kubeconfig", commands: [lightsout("doctor")] }];
  }
  const what = `Lightsout on ${host} lacks RBAC permissions in Kubernetes${blocksRecovery ? ", so it cannot recover machines" : ""}`;
  return [{ ...common, what, commands: [{ text: applyManifest("rbac.yaml") }, lightsout("doctor")] }];
}

/** The machines on which to test the talosconfig: Ready machines if the cluster shows any, and control planes first. */
function machinesToAsk({ cluster, inventory }: AccessPorts): string[] {
  const ready = new Set(cluster.seen()?.nodes.flatMap(({ machine, ready }) => (ready === "true" && machine) || []));
  const running = inventory.machines().filter(({ name }) => ready.size === 0 || ready.has(name));
  const { "control-plane": controlPlanes = [], worker = [] } = Object.groupBy(running, ({ role }) => role);
  return [...controlPlanes, ...worker].slice(0, maxAsked).map(({ name }) => name);
}

const isRejection = (error: unknown): boolean =>
  error instanceof DeviceError && (error.code === "LO_TALOS_AUTH" || error.code === "LO_TALOS_CERTIFICATE");

async function checkTalos(ports: AccessPorts, host: string, signal: AbortSignal): Promise<Problem[]> {
  if (ports.talos.absent) return [];
  let why: string | undefined;
  let dated: string | undefined;
  for (const machine of machinesToAsk(ports)) {
    try {
      const talos = ports.talos.of(machine);
      const { is, seen, wrongDate } = await talos.presence(signal);
      if (wrongDate) dated ??= `${machine} presents ${seen}`;
      // A machine in maintenance mode has no certificate of the cluster.
      if (is === "maintenance" || wrongDate) continue;
      // Every role may read the version. The boot id would not do: os:operator may not read it before Talos 1.14.
      await talos.version(signal);
      return [];
    } catch (error) {
      if (isRejection(error)) why ??= explain(error);
      else ignoreDeviceFailure(error);
    }
  }
  const seen = why ?? dated;
  if (seen === undefined) return [];
  return [
    {
      kind: "talosconfig",
      subject: host,
      severity: "normal",
      what: `Lightsout on ${host} cannot log in to Talos ${why ? "with its talosconfig" : "because a clock is wrong"}, so it cannot diagnose, repair or upgrade machines`,
      why: seen,
      machines: [],
      hands: why ? "Replace the file set in talos.talosconfig with a valid talosconfig for this cluster" : wrongDateRemedy,
      commands: [lightsout("doctor")],
    },
  ];
}

/** Whether Kubernetes has refused a request while a problem of the kubeconfig or of RBAC is listed. */
export const isKnownRefusal = (error: unknown, { localProblems }: Pick<RuntimeContext, "localProblems">): boolean =>
  error instanceof DeviceError && error.code === "LO_CLUSTER_REFUSED" && hasClusterAccessProblem({ localProblems });

/** Whether this instance knows that its kubeconfig is rejected or lacks permissions. */
export const hasClusterAccessProblem = ({ localProblems }: Pick<RuntimeContext, "localProblems">): boolean =>
  localProblems.all().some(({ kind }) => kind === "kubeconfig" || kind === "rbac");
