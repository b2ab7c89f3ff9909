import { type Act, DeviceError, etcdBootstrapRequested, type Observation, RefusedError } from "#events";
import { defineFunction, type Ports } from "./define.ts";
import { onlyIf } from "./fragments/agreed.ts";
import { etcdAnywhere } from "./fragments/etcd.ts";
import { memberHealthy } from "./fragments/joined.ts";
import { demandRestorable, uploadSnapshot } from "./fragments/restore.ts";

type Starting = Pick<Ports, "inventory" | "power" | "talos">;

/** Start etcd on its first member: never if etcd already runs somewhere, and never twice. */
export default defineFunction(
  {
    id: "etcd-bootstrap",
    on: etcdBootstrapRequested,
    uses: ["inventory", "power", "talos", "snapshots", "cluster", "restrictions"],
    acts: ["bootstrap"],
    timeout: "2h",
  },
  async ({ event, step, ports }) => {
    const { agreed, machine, snapshot } = event.data;
    // If the machine has etcd data, etcd starts by itself, but only some time after the machine has booted.
    await step.sleep("give etcd the time to start where it lives", "2m");
    if (snapshot !== undefined) await uploadSnapshot(machine, snapshot, agreed?.sha256, step, ports);
    const start = startEtcd(machine, snapshot !== undefined, ports);
    const act = agreed ? onlyIf((signal) => demandRestorable(machine, agreed, ports, signal), start) : start;
    const { seen } = await step.act("start etcd", act, { attempts: 60 });
    if (snapshot !== undefined && seen.endsWith(notOurs))
      throw new RefusedError(`${snapshot} was not restored: ${seen}`, { hint: "Somebody else has started etcd" });
    await memberHealthy(machine, step, ports);
  },
);

/** Marks an etcd that was found before a request. The act's result cannot tell: it is `done` after any attempt, even a refused one. */
const notOurs = ", and this run has not started it";

/** Timeout for the last check before etcd is started. */
const lookMs = 2000;

/**
 * After Talos has acknowledged the start, etcd appears only once its image is downloaded. If it does not appear, that proves nothing: the
 * request is never repeated, and a person has to look.
 */
function startEtcd(machine: string, recover: boolean, ports: Starting): Act {
  const look = async (signal: AbortSignal, none: Observation["is"]): Promise<Observation> => {
    const { is, why } = await etcdAnywhere(ports, signal);
    return { is: is === "somewhere" ? "done" : is === "nowhere" ? none : "cannot-tell", seen: why };
  };
  // Talos refuses the request while it is not ready. Nothing has started then, so the act is tried again a moment later.
  let pause = 0;
  return {
    machine,
    verb: "bootstrap",
    async before(signal) {
      if (pause-- > 0) return { is: "cannot-tell", seen: "it was not ready" };
      const { is, seen } = await look(signal, "not-done");
      return { is, seen: is === "done" ? `${seen}${notOurs}` : seen };
    },
    observe: (signal) => look(signal, "cannot-tell"),
    async perform(permit) {
      pause = 2;
      // Check again, now that no other run can start etcd: another run may have started it after this run's first check. A machine that
      // runs etcd answers at once. One that is off would delay the check for longer than the gate stays open, hence the timeout.
      const now = await etcdAnywhere(ports, AbortSignal.any([permit.signal, AbortSignal.timeout(lookMs)]));
      const about = { target: machine, operation: "bootstrap", effect: "none" } as const;
      if (now.is === "somewhere") throw new DeviceError("LO_TALOS_REFUSED", about, now.why);
      return (await ports.talos.of(machine).bootstrap(permit, { recover })).answer;
    },
    // Machines that are off and an API that is down answer only by their timeouts.
    timeout: "60s",
    settle: "15m",
    every: "5s",
    patient: true,
    undo: `talosctl -n ${machine} reset --graceful=false --reboot --system-labels-to-wipe=EPHEMERAL`,
  };
}
