import {
  acceptableProblems,
  dayMs,
  type Fault,
  instanceLossRecord,
  lightsout,
  type Problem,
  type RuntimeContext,
  readAccepted,
  runningInstances,
} from "#events";

type Sources = Pick<RuntimeContext, "clock" | "picture" | "store">;

interface Shortfall extends Fault {
  readonly host: string;
  readonly running: number;
  readonly expected: number;
}

/** Long enough for a host to reboot, or for Kubernetes to replace the pod of a failed Node. */
const afterMs = 15 * 60_000;

/** Reports that an instance has died, and that no other has taken its place. */
export async function findMissingInstances(runtime: Sources): Promise<Problem[]> {
  const shortfall = await checkLoss(runtime);
  return acceptableProblems(runtime, "instances", shortfall ? [shortfall] : [], ([{ expected, host, running }]) => ({
    severity: "normal",
    what: `Lightsout runs on only ${running} of ${expected} instances${running === 1 ? ": if this one fails too, no machine is recovered" : ""}`,
    why: `The instance on ${host} stopped responding without shutting down`,
    hands: `Check that ${host} is up and can reach NATS, and start Lightsout there. If it is permanently gone, accept this problem`,
    machines: [],
    commands: [lightsout("doctor")],
    afterMs,
  }));
}

/** Compares the running instances with the recorded loss, and deletes a record that no longer applies. */
async function checkLoss({ clock, picture, store }: Sources): Promise<Shortfall | undefined> {
  const loss = await instanceLossRecord.inPicture(picture);
  if (!loss) return undefined;
  const { at, expected, host = "another host", worker } = loss;
  const running = await runningInstances(store, loss);
  const shortfall: Shortfall = { subject: "missing", key: worker, host, running, expected };
  // A host that is permanently gone would otherwise stay on the list as news forever.
  const isRetired = clock.now() - at > dayMs && (await readAccepted(picture, "instances"))(shortfall);
  if (running < expected && !isRetired) return shortfall;
  await instanceLossRecord.change(store, (now) => (now?.worker === worker ? null : undefined));
  return undefined;
}
