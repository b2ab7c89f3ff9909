import { listed, powerOnRequested, type Step } from "#events";
import type { Ports } from "../define/define.ts";
import { lastGuests, readListing } from "../probes/guests.ts";
import { guestStepOf, hostIsBackStep } from "../rules/hypervisor.ts";
import { endsOf } from "./dispatch.ts";

/**
 * Starts a `power-on` run for each guest of a hypervisor that has just booted, and adds the results to `proof`. Such a run only verifies a
 * guest that has started with its host, and takes over from the guest's own recovery. It also reports its own failure, which is no reason to
 * quarantine the host. Does nothing for other machines.
 */
export async function startGuests(host: string, proof: string, step: Step, ports: Ports): Promise<string> {
  if (!ports.inventory.machine(host).hypervisor) return proof;
  const canStart = async (signal: AbortSignal): Promise<boolean> => {
    if ((await findGuests(host, ports)).wanted.length === 0) return true;
    const listing = await readListing(host, ports, signal);
    return listing?.own.hostState === "online" && listing.list.isQuorate !== false;
  };
  await step.until(hostIsBackStep, canStart, { every: "5s", within: "15m", planned: true });
  const { left, wanted } = await step.read("find its guests", () => findGuests(host, ports));
  for (const machine of wanted) await step.emit(guestStepOf(machine), powerOnRequested, { machine, reason: `its host ${host} is back` });

  const children = wanted.map((machine) => ({ name: guestStepOf(machine), event: powerOnRequested }));
  const ends = await endsOf("wait for its guests", children, "30m", step, ports);
  const isBack = (machine: string): boolean => ends[guestStepOf(machine)]?.status === "ok";
  const groups = {
    "Guests that are not back (see lightsout attention)": wanted.filter((machine) => !isBack(machine)),
    "Verified guests": wanted.filter(isBack),
    "Not started, because they are held, quarantined or meant to be off": left,
  };
  return [proof, ...Object.entries(groups).flatMap(([label, names]) => (names.length > 0 ? `${label}: ${listed(names)}` : []))].join(". ");
}

async function findGuests(host: string, ports: Ports): Promise<{ wanted: string[]; left: string[] }> {
  const wanted: string[] = [];
  const left: string[] = [];
  for (const { name } of await lastGuests(host, ports)) {
    const isLeft = (await ports.restrictions.isMeantToBeOff(name)) || (await ports.restrictions.whyLeftAlone(name)) !== undefined;
    (isLeft ? left : wanted).push(name);
  }
  return { wanted, left };
}
