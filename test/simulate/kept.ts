import type { Happening, What } from "./happenings.ts";
import type { History } from "./simulation.ts";

/** The shortest known history that reproduces a defect. */
export interface Kept extends History {
  /** What Lightsout did wrong in it. */
  readonly defect: string;
  /** The invariant that it breaks. */
  readonly invariant: string;
}

const minutes = 60;
const hours = 60 * minutes;

export const happening = (at: number, what: What, machine: string, lasts = 20, nth = 0): Happening => ({ at, what, machine, lasts, nth });
export const kept = (defect: string, invariant: string, happenings: readonly Happening[], processes = 1): Kept => ({
  ...{ defect, invariant, happenings, processes },
  ...{ seed: 1, days: 0.2, machines: 10, pace: "close" as const },
});

const twice = "no machine is started anew twice for one reason";
const backOrAsked = "every lost machine is back, or a person was asked";
const inStorm = "no recovery cuts a machine that was lost in a storm";
const stays = "what a person set stays";
const understood = "a quarantine is for what nobody understands";
const list = "what needs a person is on the list, and nothing stays there";
const falseAlarm = "everything is frozen only where another machine fell silent by itself";
export const harms = "no act of ours takes etcd's majority, or harms what it touches";
const takesOver = "a hard order takes over within seconds";
export const shutDownByHand = "no recovery switches on what a person has shut down, unless somebody agrees";
export const ends = "every state has a command that ends it, and nothing of ours is left over";

/** Regression tests for fixed defects. These histories must not violate any invariant. */
export const mended: readonly Kept[] = [
  ...[
    kept("a power cycle that was ordered while the cluster's API was away knows no boot id, and misses a start by hand", twice, [
      happening(600, "the API is away", "worker-1", 900),
      happening(660, "loses power", "worker-1"),
      happening(720, "on", "worker-1"),
      happening(780, "cycle", "worker-1"),
      happening(840, "presses its button", "worker-1"),
    ]),
    kept("a hard cycle without the API misses a reset by hand", twice, [happening(600, "is reset while its hard cycle waits", "worker-4")]),
    kept("a hard cycle whose worker dies before it has noted the boot misses a reset by hand", twice, [
      happening(600, "is reset while its hard cycle waits", "worker-4"),
      happening(609, "a worker dies in the middle", "worker-4", 20, 10),
      happening(645, "a worker dies", "worker-4", 120),
    ]),
    kept("a hard order waits ten minutes for a drain", takesOver, [happening(600, "a hard order behind a drain", "worker-4", 20, 1)]),
    kept("a hard cycle waits for a reboot that hangs", takesOver, [happening(600, "a hard cycle behind an upgrade", "worker-4")]),
    kept("a plug without a meter proves a cut", harms, [happening(600, "is cut off with its cord elsewhere", "worker-1")]),
    kept("a yes to a cut covers pods that have started since", "only a hard order cuts the mains of a machine that takes pods", [
      happening(600, "is uncordoned before the yes to its cut", "worker-1"),
    ]),
  ].map((one) => ({ ...one, outlets: true, days: 0.05 })),
  kept("a poweroff soon after a start by the button is taken for our own power-off", shutDownByHand, [
    happening(600, "types poweroff soon after a start", "worker-4", 20, 1),
  ]),
  kept("a slow BMC is sent a force-off after a freeze was accepted", "nothing is sent against a freeze, a hold or a person's word", [
    happening(600, "hangs", "worker-3"),
    happening(700, "its BMC is slow", "worker-3", hours),
    happening(1033, "freeze", "worker-3", hours),
  ]),
  kept("another program's request is carried out as often as it comes", twice, [happening(600, "cycles from outside", "worker-4", 20, 3)]),
  kept("a storm ends by time, while the switch is still dead", inStorm, [happening(600, "a switch dies", "cp-1", 3 * hours)]),
  kept("cycles that people ordered use up the budget of recoveries", "only recoveries use up the budget of recoveries", [
    happening(600, "cycle --hard", "worker-4"),
    happening(900, "cycle --hard", "worker-4"),
    happening(1237, "hangs", "worker-4"),
  ]),
  kept("a service with replicas everywhere is taken for the cause of two losses in a day", "nobody is asked about what runs everywhere", [
    happening(600, "a service runs everywhere", "worker-1"),
    happening(700, "hangs", "worker-4"),
    happening(4000, "hangs", "worker-5"),
  ]),
  kept("a yes about one pet covers another that came later", "a recovery stops no pet that nobody agreed to", [
    happening(600, "a pet moves in", "worker-4"),
    happening(610, "hangs", "worker-4"),
    happening(1200, "freeze", "worker-4", hours),
    happening(1300, "approve", "worker-4"),
    happening(1400, "a pet moves in", "worker-4"),
  ]),
  kept("two machines lost together are cut together", "of machines lost together the first is back before the second is cut", [
    happening(600, "hangs", "worker-3"),
    happening(610, "hangs", "worker-4"),
  ]),
  kept("a power off late in a recovery quarantines the machine", understood, [
    happening(600, "hangs", "worker-4"),
    happening(1032, "off --hard", "worker-4"),
  ]),
  kept("a power on that is cancelled during a freeze quarantines a machine that nobody touched", understood, [
    happening(600, "off", "worker-4"),
    happening(1200, "freeze", "worker-4", hours),
    happening(1210, "on", "worker-4"),
    happening(1260, "cancel", "worker-4"),
  ]),
  kept("a run that is refused because of a quarantine quarantines the machine again", understood, [
    happening(600, "does not boot", "worker-4", 2 * hours),
    happening(610, "hangs", "worker-4"),
    happening(3000, "cycle", "worker-4"),
  ]),
  kept("an order is carried out although a recovery has fulfilled it", twice, [
    happening(600, "hangs", "worker-3"),
    happening(1030, "cycle --hard", "worker-3"),
  ]),
  kept("an order that failed before it did anything keeps recovery away", backOrAsked, [
    happening(600, "the API is away", "worker-6", 5 * minutes),
    happening(620, "off", "worker-6"),
    happening(1200, "hangs", "worker-6"),
  ]),
  kept(
    "a question about a machine that was found off keeps an order to start it anew waiting",
    "an order to cut the power waits for nobody's answer",
    [happening(600, "presses its button", "worker-7"), happening(1200, "cycle --hard", "worker-7")],
  ),
  kept(
    "a shutdown that waits for a person keeps an order to cut the power waiting",
    "an order to cut the power waits for nobody's answer",
    [happening(600, "hangs", "worker-4"), happening(605, "off", "worker-4"), happening(1200, "off --hard", "worker-4")],
  ),
  kept("a release that arrives twice takes a newer hold away", stays, [happening(600, "hold, released twice", "worker-4", hours)]),
  kept("a power cycle leaves no time between off and on", "a machine that we cut stays off for ten seconds", [
    happening(600, "cycle --hard", "worker-4"),
  ]),
  kept("hung control planes cannot be cut while the cluster's API is away", ends, [
    happening(600, "hangs", "cp-1"),
    happening(605, "hangs", "cp-3"),
  ]),
  kept("three processes tell the same news three times", "news is told once", [happening(600, "presses its button", "worker-3")], 3),
  kept("a restart forgets a machine that had just died", backOrAsked, [
    happening(600, "hangs", "worker-6"),
    happening(629, "a worker dies", "worker-5", 30),
  ]),
  kept("a changed configuration forgets a machine that had just died", backOrAsked, [
    happening(600, "hangs", "worker-6"),
    happening(629, "the configuration changes", "worker-5"),
  ]),
  kept("a recovery that a person ended begins again after a restart", "what a person ended stays ended", [
    happening(600, "hangs", "worker-6"),
    happening(906, "cancel", "worker-6"),
    happening(960, "a worker dies", "worker-6"),
  ]),
  {
    ...kept("a recovery that a person ended before the loss was noticed begins by itself", "what a person ended stays ended", [
      happening(600, "hangs", "worker-10", 480),
      happening(618, "recover", "worker-10", 240),
      happening(618, "the API is away", "worker-10", 1200),
      happening(1218, "cancel", "worker-6", 240, 53),
    ]),
    machines: 25,
  },
  kept("a release of another machine begins a recovery that a person ended", "what a person ended stays ended", [
    happening(600, "hangs", "worker-6"),
    happening(906, "cancel", "worker-6"),
    happening(960, "release", "worker-2"),
  ]),
  kept("a retired machine is cut after an unfreeze", "nothing is sent against a freeze, a hold or a person's word", [
    happening(600, "hangs", "worker-6"),
    happening(906, "retire", "worker-6"),
    happening(960, "freeze", "worker-2"),
  ]),
  kept("a retired machine is recovered when it hangs later", "nothing is sent against a freeze, a hold or a person's word", [
    happening(600, "retire", "worker-3"),
    happening(1200, "hangs", "worker-3"),
  ]),
  kept("a drill that waits for a person's yes hides a dead node", backOrAsked, [
    happening(600, "drill", "worker-4"),
    happening(1900, "hangs", "worker-4"),
  ]),
  kept("the cluster's API goes after the cut, and the machine stays off", "what we cut is on again, or a person was asked", [
    happening(600, "hangs", "worker-4"),
    happening(1025, "the API is away", "worker-4", 2 * hours),
  ]),
  kept("a certificate that nobody can confirm hides a dead node", "a loss is noticed within minutes", [
    happening(600, "hangs", "worker-4"),
    happening(601, "asks for a certificate", "worker-4"),
  ]),
  kept("a deleted Node keeps the recovery of its dead machine waiting", backOrAsked, [
    happening(600, "hangs", "worker-3"),
    happening(921, "deletes its Node", "worker-3"),
  ]),
  kept("a second control plane hangs after the first was cut, and the first stays off", "what we cut is on again, or a person was asked", [
    happening(600, "hangs", "cp-1"),
    happening(1025, "hangs", "cp-2"),
  ]),
  kept("a machine that dies while no process of Lightsout runs is forgotten", backOrAsked, [
    happening(600, "a worker dies", "worker-4", 2 * hours),
    happening(2400, "hangs", "worker-4"),
  ]),
  kept("a machine that dies while a person is asked about another freezes everything", list, [
    happening(600, "presses its button", "worker-4"),
    happening(4000, "hangs", "worker-5"),
    happening(4100, "approve", "worker-4"),
  ]),
  kept("another machine that a person switches off is taken for the wrong box", falseAlarm, [
    happening(600, "hangs", "worker-4"),
    happening(1000, "off", "worker-5"),
  ]),
  {
    ...kept("a machine without a BMC is cordoned for a recovery that cannot be, and stays so", ends, [
      happening(600, "presses its button", "worker-18"),
      happening(1200, "off", "worker-13"),
    ]),
    machines: 25,
  },
  kept(
    "a process that stood still takes a machine for a run that has ended elsewhere",
    ends,
    [happening(600, "hangs", "worker-4"), happening(960, "cycle", "worker-4"), happening(970, "a worker freezes", "worker-4", 90)],
    2,
  ),
  kept(
    "a process that stood still until a run had ended takes a machine for it",
    ends,
    [happening(600, "hangs", "worker-4"), happening(960, "cycle", "worker-4"), happening(970, "a worker freezes", "worker-4", 240)],
    2,
  ),
  kept("a question about a machine that somebody has switched on stands, and hides that it is lost again", backOrAsked, [
    happening(600, "loses power", "worker-4", 1200, 1),
    happening(2632, "hangs", "worker-4"),
  ]),
  kept("a machine is cut minutes after two others that no recovery could bring back", inStorm, [
    happening(600, "does not boot", "worker-4", 3 * hours),
    happening(1200, "attest", "worker-4"),
    happening(1800, "approve", "worker-4"),
    happening(2400, "is cut off", "worker-6", hours),
    happening(3126, "hangs", "worker-1"),
  ]),
  kept("a machine whose Node is deleted before anybody has seen it go is forgotten", backOrAsked, [
    happening(1200, "hangs", "worker-7"),
    happening(1230, "deletes its Node", "worker-7"),
  ]),
  kept(
    "an earlier recovery of a machine is taken for the proof that those lost with it may be cut too",
    "of machines lost together the first is back before the second is cut",
    [happening(600, "hangs", "worker-5"), happening(1200, "hangs", "worker-5"), happening(1242, "hangs", "cp-1")],
  ),
  kept("the cordon on a machine that is meant to be off is remembered after it is gone", ends, [
    happening(600, "off --hard", "cp-2"),
    happening(1200, "deletes its Node", "cp-2"),
    happening(1800, "reboots", "cp-2"),
  ]),
  {
    ...kept("the question about a machine that is a pet names none of the pets on it", "a recovery stops no pet that nobody agreed to", [
      happening(600, "a pet moves in", "worker-6"),
      happening(1200, "hangs", "worker-6"),
    ]),
    machines: 25,
  },
  kept("a machine that was off when its power cycle was ordered is cut although it has come on meanwhile", twice, [
    happening(600, "loses power", "worker-4", 20, 1),
    happening(616, "cycle", "worker-4"),
  ]),
  kept("a slow BMC cuts a machine that has come back since the guards looked", "no recovery cuts a machine that shows a sign of life", [
    happening(600, "is cut off", "worker-3", 444),
    happening(700, "its BMC is slow", "worker-3", hours),
  ]),
  kept("a run about a certificate hides that the Node of its machine was deleted", "a loss is noticed within minutes", [
    happening(600, "hangs", "worker-5"),
    happening(630, "deletes its Node", "worker-5"),
    happening(1200, "asks for a certificate", "worker-5"),
  ]),
  kept("a release that is sent again after its worker died ends a hold that was set in the meantime", stays, [
    happening(600, "hold, released twice", "worker-3", 3 * hours),
    happening(658, "a worker dies in the middle", "worker-3", 20, 1),
  ]),
  kept("a power cycle waits for the cluster's API, which only the machine that it could switch on brings back", ends, [
    happening(641, "hangs", "cp-3", 90, 11),
    happening(774, "cycle", "cp-3", 240, 36),
    happening(1374, "hangs", "cp-2", 1200, 44),
    happening(1974, "looks after a parked run", "worker-7", 20, 8),
    happening(2574, "loses power", "cp-3", 90, 22),
  ]),
  kept(
    "two machines that hang together are cut together, because the incident of one is an hour older",
    "of machines lost together the first is back before the second is cut",
    [
      happening(600, "off", "worker-6", 20, 47),
      happening(1200, "loses power", "worker-5", hours, 21),
      happening(4828, "hangs", "worker-5", 90, 55),
      happening(4901, "hangs", "cp-1", 240, 44),
      happening(5501, "cancel", "cp-1", hours, 53),
      happening(6101, "cancel", "worker-3", 240, 32),
    ],
  ),
  kept("a process that was paused hears late of a return, and ends the incident of the next loss", "what a person ended stays ended", [
    happening(600, "a worker freezes", "worker-1", 3 * hours, 9),
    happening(727, "a switch dies", "worker-1", 480, 21),
    happening(1327, "a worker dies in the middle", "worker-6", 20, 14),
    happening(1642, "hangs", "worker-5", 3 * hours),
    happening(1798, "cancel", "worker-1", 480, 37),
  ]),
  {
    ...kept("a person's word that a machine without a BMC is off still counts after its return, and it is tainted while it runs", harms, [
      happening(600, "attest", "worker-4", 3 * hours),
      happening(660, "presses its button", "worker-4"),
      happening(hours, "is cut off", "worker-4", 3 * hours),
      ...[4300, 4400, 4500, 4600].map((at) => happening(at, "approve", "worker-4")),
    ]),
    machines: 25,
  },
  kept("a machine is tainted while its power is still on, because its BMC reports Off too early", harms, [
    happening(612, "is cut off", "worker-4", hours),
    happening(700, "its BMC answers early", "worker-4", hours),
  ]),
  {
    ...kept("quarantined machines that have come back do not count when they are lost again with their switch", inStorm, [
      happening(600, "is cut off", "worker-5", 3 * hours),
      happening(1200, "is cut off", "worker-3", 3 * hours),
      happening(16_400, "off", "worker-7"),
      happening(17_000, "a switch dies", "worker-3", 20 * minutes),
    ]),
    days: 0.25,
  },
  {
    ...kept("a lost machine with only Wake-on-LAN is on no list after its recovery was cancelled", list, [
      happening(600, "loses power", "worker-2", 3 * hours, 50),
      happening(922, "cancel", "worker-2", 90, 1),
    ]),
    wol: true,
  },
  {
    ...kept("the question before a wake does not say that somebody may have shut the machine down", shutDownByHand, [
      happening(600, "types poweroff soon after a start", "worker-2", hours, 11),
    ]),
    days: 0.03,
    wol: true,
  },
];
