import { namesItsCause } from "./causes.ts";
import type { Happening } from "./happenings.ts";
import { happening, type Kept, shutDownByHand } from "./kept.ts";
import { adviceWorks } from "./operator.ts";
import type { Repairs } from "./sickness.ts";
import type { History } from "./simulation.ts";

type Site = Partial<History> & Partial<Repairs>;

/** A short history of a site with an operator. Its pools only report, unless `site` gives them a level. */
export const withSick = (
  happenings: readonly Happening[],
  { control = "report", general = "report", gpu = "report", ...site }: Site = {},
): History => ({
  seed: 1,
  days: 0.06,
  machines: 10,
  processes: 1,
  operator: true,
  repair: { control, general, gpu },
  happenings,
  ...site,
});

const kept = (defect: string, invariant: string, happenings: readonly Happening[], site?: Site): Kept => ({
  defect,
  invariant,
  ...withSick(happenings, site),
});

const hours = 3600;
const list = "what needs a person is on the list, and nothing stays there";

/** Regression tests for fixed defects of diagnoses and advice. These histories must not violate any invariant. */
export const mendedInSickness: readonly Kept[] = [
  kept(
    "the entry of a freeze does not say that the machine whose recovery waits is off",
    namesItsCause,
    [happening(13 * hours, "freeze", "worker-1", hours), happening(13 * hours + 60, "loses power", "worker-1")],
    { days: 0.58 },
  ),
  kept(
    "a repair of GPUs is offered for a machine that is meant to be off",
    adviceWorks,
    [happening(600, "a GPU fails", "worker-1", hours), happening(660, "off --hard", "worker-1")],
    { gpus: true },
  ),
  kept(
    "the question about a Node that flaps ends whenever it is Ready, before anybody can answer",
    adviceWorks,
    [happening(600, "flaps", "worker-1", hours, 1)],
    { days: 0.08 },
  ),
  kept(
    "a machine that has come back sick is listed as lost",
    list,
    [happening(600, "its runtime hangs", "worker-1", hours, 2), happening(660, "is cut off", "worker-1", 240)],
    { operator: false },
  ),
  kept("a quarantine does not say that its machine is off", namesItsCause, [
    happening(610, "does not boot", "worker-1", hours),
    happening(620, "cycle", "worker-1"),
    happening(1200, "loses power", "worker-1"),
  ]),
  kept(
    "a poweroff soon after a wake that found the machine on is taken for its sleep",
    shutDownByHand,
    [happening(900, "Lightsout is upgraded", "gpu-1"), happening(1205, "types poweroff soon after a start", "gpu-1", 20, 1)],
    { days: 0.03, machines: 6, capacity: { min: 0 } },
  ),
  kept(
    "the repair of a control plane with a dead kubelet is offered while another is off, and refused again and again",
    adviceWorks,
    [happening(600, "off --hard", "cp-1"), happening(900, "its kubelet dies", "cp-3", hours, 2)],
    { control: "restart" },
  ),
  kept(
    "a repair that the quorum refuses, because another control plane has moved, is offered again and again",
    adviceWorks,
    [happening(600, "gets another address", "cp-1", hours), happening(900, "its kubelet dies", "cp-2", hours, 3)],
    { days: 0.04 },
  ),
  kept(
    "a changed address is forgotten whenever the Node is not Ready",
    namesItsCause,
    [happening(600, "gets another address", "worker-1", hours), happening(780, "flaps", "worker-1", hours, 1)],
    { days: 0.03 },
  ),
  kept(
    "the time in which the cluster's API was away ends the cause of a Node that flaps, and its repair begins again",
    "each level of a repair is tried once for one cause",
    [happening(600, "flaps", "worker-1", 3 * hours, 2), happening(1.5 * hours, "the API is away", "worker-1", 2100)],
    { days: 0.1, general: "reboot", operator: false },
  ),
];
