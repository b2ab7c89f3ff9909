import { expect } from "vitest";
import { minutes, type OrdinaryRig, type Setup, serves, tickMs } from "#test/ordinary/rig.ts";

const story = process.env.STORY ? { story: (line: string) => void process.stderr.write(`${line}\n`) } : {};

/** One host with all VMs, so the Kubernetes API and Proxmox go down with it. */
export const loneHost = (keys: object = {}, onboot = false): Setup => ({
  ...story,
  machines: ["cp-01", "w-01"],
  bootMs: 40_000,
  proxmox: { hosts: { pve1: ["cp-01", "w-01"] }, onboot },
  declaredHosts: { pve1: keys },
});

/** Three hosts, of which `pve3` has the only control plane. */
export const threeHosts = (keys: object = {}, onboot = false): Setup => ({
  ...story,
  machines: ["cp-01", "w-01", "w-02"],
  bootMs: 40_000,
  proxmox: { hosts: { pve1: ["w-01"], pve2: ["w-02"], pve3: ["cp-01"] }, onboot },
  declaredHosts: { pve1: keys, pve2: {} },
});

export const plug = { bmc: undefined, mains: [{ kind: "shelly", address: "192.0.2.200" }] };

export async function until<Found>({ clock }: OrdinaryRig, what: string, find: () => Found | Promise<Found>): Promise<Found> {
  for (const deadline = clock.mono() + 40 * minutes; clock.mono() < deadline; await clock.sleep(tickMs)) {
    const found = await find();
    if (found) return found;
  }
  throw new Error(`Timed out: ${what}`);
}

export const recoveriesOf = async ({ lightsout }: OrdinaryRig, host = "pve1") =>
  (await Array.fromAsync(lightsout.worker.runs.newest(host))).filter((run) => run.function === "hypervisor-lost");

export const requestFor = (rig: OrdinaryRig, host = "pve1") =>
  until(rig, `a request for ${host}`, async () => (await recoveriesOf(rig, host)).find(({ status }) => status === "asking"));

export const endOfRecovery = async (rig: OrdinaryRig): Promise<string> =>
  (await until(rig, "the recovery ends", async () => (await recoveriesOf(rig)).find(({ status }) => status === "finished"))).reason;

export async function approve(rig: OrdinaryRig, host = "pve1"): Promise<void> {
  await requestFor(rig, host);
  expect(await rig.type(`lightsout approve ${host} --confirm ${host} --yes`)).toMatchObject({ exit: 0 });
}

export const allServe = (rig: OrdinaryRig) =>
  until(rig, "all VMs serve", () => rig.world.machines().every((box) => box.facts.hypervisor || serves(box)));

/** Starts the story, and returns the power requests that a machine has received since. */
export function watchPower({ begin, world }: OrdinaryRig): (machine: string) => string[] {
  begin();
  const before = new Map(world.machines().map(({ name, writes }) => [name, writes.length]));
  return (machine) => {
    const verbs = world
      .machine(machine)
      .writes.slice(before.get(machine))
      .map(({ verb }) => verb);
    return verbs.filter((verb) => /-(on|off)$|^reset$/.test(verb));
  };
}

export const phoneTexts = ({ phones }: OrdinaryRig): string[] =>
  phones.all.map(({ message }) => [message.text, ...message.lines].join("\n"));
