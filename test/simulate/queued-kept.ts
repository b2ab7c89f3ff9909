import { ends, happening, type Kept, kept } from "./kept.ts";

/** Like `mended`, for defects of runs that wait for each other. */
export const mendedInQueues: readonly Kept[] = [
  {
    ...kept(
      "after holds end, the return of a machine that was lost much earlier lets a whole burst be cut at once",
      "of machines lost together the first is back before the second is cut",
      [
        ...["worker-19", "worker-1", "worker-2"].map((machine, index) => happening(600, "hold", machine, index === 0 ? 2400 : 2420)),
        happening(610, "hangs", "worker-19"),
        happening(1900, "hangs", "worker-1"),
        happening(1910, "hangs", "worker-2"),
      ],
    ),
    machines: 25,
    days: 0.05,
  },
  kept(
    "a queued hard cycle outlives a later order to switch the machine off",
    "an order to cut the power waits for nobody's answer",
    [
      happening(600, "does not boot", "cp-1", 3600),
      happening(610, "cycle --hard", "cp-1"),
      happening(674, "cycle --hard", "cp-1"),
      happening(815, "off", "cp-1"),
    ],
    2,
  ),
  {
    ...kept("after a failed restore, orders to switch on pile up while a control plane with the only good data hangs", ends, [
      happening(600, "etcd is lost", "cp-3", 240, 34),
      happening(1800, "presses its button", "cp-1"),
      happening(2400, "hangs", "cp-1"),
    ]),
    maintenance: true,
    days: 0.05,
  },
  {
    ...kept(
      "the judge objects when a hung machine with only Wake-on-LAN is listed as silent or off",
      "what needs a person is on the list, and nothing stays there",
      [
        happening(600, "retire", "worker-5", 1200, 50),
        happening(1800, "hangs", "worker-5", 240, 21),
        happening(2100, "deletes its Node", "worker-5", 20, 63),
        happening(2400, "cycle", "worker-5", 90, 5),
      ],
    ),
    wol: true,
    days: 0.1,
  },
];
