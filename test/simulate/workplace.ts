// The terminal and the machines of a simulated operator.
import type { Workplace } from "#test/ordinary/follow.ts";
import type { Scene } from "./scene.ts";
import type { Story } from "./story.ts";
import type { Typed } from "./terminal.ts";

/** Does what a command of another program does to the fakes. Returns `undefined` for a command that it does not know. */
function typeElsewhere(command: string, { observed, world }: Scene): Typed | undefined {
  if (/^talosctl -n \S+ (etcd (members|status|alarm list)$|logs )/.test(command)) return { exit: 0, out: "" };
  const [, verb, name] =
    /^kubectl (cordon|uncordon|taint node) (\S+)/.exec(command) ?? /^talosctl -n (?=\S+ (reboot)$)(\S+)/.exec(command) ?? [];
  const box = world.machines().find(({ facts }) => facts.node === name);
  if (!box) return undefined;
  if (verb === "reboot" ? box.answers() !== "running" : !world.api.reachable || !box.node.exists) return { exit: 1, out: "no answer" };
  if (verb === "uncordon") Object.assign(box.node, { unschedulable: false, cordonedBy: undefined });
  if (verb === "uncordon") observed.cordoned.delete(box.name);
  if (verb === "cordon") box.node.unschedulable = true;
  if (verb === "cordon") observed.cordoned.add(box.name);
  if (verb === "taint node") box.node.taintedAt = undefined;
  if (verb === "reboot") {
    observed.failed(box.name);
    box.goDown("kexec");
  }
  return { exit: 0, out: "" };
}

/** Runs a suggested command. Returns `undefined` if no process answers, or if the simulation does not know another program's command. */
export async function typeCommand(command: string, scene: Scene): Promise<Typed | undefined> {
  if (!command.startsWith("lightsout ")) return typeElsewhere(command, scene);
  // This command reads a file on the operator's own computer.
  if (command === "lightsout config check") return { exit: 0, out: "" };
  return await scene.processes.find(({ state }) => state === "up")?.type(command);
}

export function workplaceIn({ clock, hardwareOf, hypervisors, observed, store, world }: Scene, story: Story): Omit<Workplace, "type"> {
  const onWork = (machine: string, work: string) => {
    // For the other judges, this is a change of power that Lightsout has not caused.
    observed.failed(machine);
    for (const { host } of hypervisors.guestsOf(machine)) observed.failed(host.name);
    story.tell("operator", `${work} ${machine}`);
  };
  return { clock, hardwareOf: (machine) => hardwareOf(hypervisors.silentHostOf(machine) ?? machine), onWork, store, world };
}
