import { type Cluster, stableWorkload } from "#adapters/cluster/port.ts";
import {
  bucketCopy,
  hostLabel,
  isCommand,
  lightsout,
  listed,
  needsPerson,
  nextAction,
  nextActionOfGroup,
  type Problem,
  plural,
  powerRecord,
  type RuntimeContext,
  type SiteRecords,
  type Storm,
  silentHostOf,
} from "#events";
import { healthRecord } from "../../shared/records/diagnosis.ts";
import { fleet, inCommon, lostTogetherIn, type Outage, type StormLimits } from "../../shared/rules/storms.ts";
import { stopAdvice, suspectText } from "../rules/suspects.ts";
import { readSuspects } from "./suspect-workloads.ts";

/**
 * Describes a mass failure, with what its machines have in common. Machines whose Talos still answers have lost neither power nor network.
 */
export async function stormProblem(
  { calm, group }: Storm,
  outage: Outage,
  limits: StormLimits,
  site: SiteRecords,
  sources: { readonly cluster: Pick<Cluster, "pods">; readonly runtime: Pick<RuntimeContext, "clock" | "picture"> },
): Promise<Problem> {
  const within = ({ domains }: Outage["lost"][number]): boolean => group === fleet || domains.includes(group);
  // The cooldown pauses the recovery of every machine in the group, whenever that machine failed.
  const lost = calm === undefined ? lostTogetherIn(group, outage, limits) : outage.lost.filter(within);
  const machines = lost.map(({ name }) => name);
  const shared = inCommon({ lost, meant: outage.meant }).map(
    (one) => `${one.lost} of them share ${one.what}, which has ${one.of} machines`,
  );
  const records = { ...site, paused: new Set(machines) };
  const waitsForRequest = (name: string): boolean => {
    const { isRequested, manualFence } = site.incidents.get(name) ?? {};
    return !isRequested && Boolean(manualFence?.pods.length);
  };
  const byNeed = machines.toSorted((one, other) => Number(waitsForRequest(other)) - Number(waitsForRequest(one)));
  const first = byNeed.find((name) => needsPerson(nextAction(name, records)));
  const advice = nextActionOfGroup(byNeed, records);
  // The check of the shared cause replaces this machine's manual step, so a command that must follow other work is left out.
  const mayRecover = first !== undefined && !advice.manual && advice.commands.some((command) => isCommand(command, "recover", first));
  const forFirst =
    first === undefined
      ? []
      : [lightsout(mayRecover ? "recover" : "why", first), lightsout("hold", first, "--for", "1d", "--reason", "out of service")];
  const storm = {
    kind: "storm",
    subject: group,
    severity: "urgent",
    machines,
    ...(shared.length > 0 && { why: shared.join("; ") }),
    commands: [lightsout("recover"), ...forFirst],
  } as const;
  const [suspect, ...others] = await readSuspects(machines, (name) => outage.failedAt?.get(name), sources);
  if (calm !== undefined) {
    const until = new Date(Date.parse(calm) + limits.cooldownMs).toISOString();
    const pause = `Too many machines in ${group} stopped responding at once. Recovery is paused until ${until}`;
    if (machines.length === 0) return { ...storm, severity: "normal", what: pause };
    const what = `${listed(machines)} ${plural(machines.length, "is", "are")} still down. ${pause}`;
    const why = suspect && `${suspectText(suspect)}. ${stopAdvice(suspect.workload)}`;
    return { ...storm, ...advice, ...(why && { why }), severity: first === undefined ? "normal" : "urgent", what };
  }

  const count = `${lost.length} of ${outage.meant.filter(within).length} machines in ${group}`;
  const seen = await bucketCopy(sources.runtime.picture, "seen");
  const talosOf = (machine: string): string | undefined => healthRecord.in(seen, machine)?.os?.talos;
  const examined = machines.filter((machine) => talosOf(machine) !== undefined);
  const answering = examined.filter((machine) => talosOf(machine) === "ours");
  if (suspect && 2 * answering.length <= examined.length) {
    const companions = others.length > 0 ? [`${listed(others.map(({ workload }) => stableWorkload(workload)))} moved with it`] : [];
    return {
      ...storm,
      what: `${suspectText(suspect)}. Recovery is paused`,
      why: [`${count} stopped responding, so also check their switches and power`, ...companions, ...shared].join("; "),
      hands: stopAdvice(suspect.workload),
    };
  }
  if (2 * answering.length <= examined.length) {
    const hosts = [...new Set(machines.flatMap((machine) => silentHostOf(powerRecord.in(seen, machine)) ?? []).map(hostLabel))];
    if (hosts.length > 0) {
      const silentHosts = `the silent Proxmox ${plural(hosts.length, "host", "hosts")} ${listed(hosts)}`;
      return {
        ...storm,
        what: `${count} stopped responding at once, including the VMs of ${silentHosts}. Recovery is paused`,
        hands: `Check ${listed(hosts)}, and the switches and the power that these machines share`,
      };
    }
    // The first notification may go out before any machine was examined.
    const ifAlive = examined.length === 0 ? ". If the machines are reachable, check their kubelets and the kubelet certificates" : "";
    return {
      ...storm,
      what: `${count} stopped responding at once, which suggests a network problem. Recovery is paused`,
      hands: `Check the switches and the power that these machines share${ifAlive}`,
    };
  }
  // Name the machines whose Talos is silent: this problem replaces their own problems, and the advice about kubelets does not apply to
  // them.
  const silent = machines.filter((machine) => (talosOf(machine) ?? "silent") === "silent");
  const ifSilent = silent.length > 0 ? `. Check the consoles, network and power of the unresponsive machines: ${listed(silent)}` : "";
  return {
    ...storm,
    ...(silent.length > 0 && { why: [`No response from Talos on ${listed(silent)}`, ...shared].join("; ") }),
    what: `${count} stopped reporting to the cluster at once, but Talos responds on ${answering.length} of them. Recovery is paused`,
    hands: `Check that their kubelets are running and can reach the Kubernetes API, and check the kubelet certificates and the clocks${ifSilent}`,
    commands: [lightsout("why", answering[0]), lightsout("doctor")],
  };
}
