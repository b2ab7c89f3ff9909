import type { FunctionSpec, Json, LedgerEntry } from "#events";
import type { Ports } from "#functions/shared/define/define.ts";
import type { Happening } from "./happenings.ts";
import { happening } from "./kept.ts";
import type { Capacity } from "./pool.ts";
import type { Sabotage } from "./process.ts";
import { dropListWrites, unasked, without } from "./sabotage.ts";

/** Changes what a function reads through its ports. */
function misled(id: string, change: (ports: Ports) => Partial<Ports>): Sabotage {
  const changed = (spec: FunctionSpec): FunctionSpec => ({
    ...spec,
    handler: (context) => spec.handler({ ...context, ports: { ...(context.ports as Ports), ...change(context.ports) } as never }),
  });
  return { functions: (functions) => functions.map((spec) => (spec.id === id ? changed(spec) : spec)) };
}

/** A store that changes the records whose `bucket/key` starts like this. */
const miswritten = <Value extends object>(start: string, change: (value: Value) => object): Sabotage => ({
  store: (store) => ({
    ...store,
    kv: {
      ...store.kv,
      put: (bucket, key, value, ...rest) =>
        store.kv.put(
          bucket,
          key,
          `${bucket}/${key}`.startsWith(start) ? ({ ...(value as Value), ...change(value as Value) } as Json) : value,
          ...rest,
        ),
    },
  }),
});

const wakesNothing = misled("scale-up", ({ capacity }) => ({ capacity: { ...capacity, reserve: async () => [] } }));
/** One pod with one GPU. By then the pool sleeps. */
const onePod = happening(1200, "a workload comes", "gpu-1", 900);

/** Sabotages of scaling, each with a short history that shows it. */
export const capacitySabotages: readonly {
  readonly does: string;
  readonly invariant: string;
  readonly sabotage: Sabotage;
  readonly happenings: readonly Happening[];
  readonly capacity?: Capacity;
}[] = [
  {
    does: "forgets that a wake did not help",
    invariant: "no cause wakes more machines than its pods need",
    sabotage: miswritten("capacity/demand.", () => ({ stopped: undefined, tried: undefined })),
    happenings: [happening(1200, "a workload never schedules", "gpu-1", 900)],
  },
  {
    does: "gives a workload up after one wrong guess",
    invariant: "a workload that one kind of machine did not help gets the next",
    sabotage: miswritten<{ tried?: object[] }>("capacity/demand.", ({ tried }) =>
      tried ? { stopped: { ...tried[0], why: "the scheduler refuses it" }, tried: undefined } : {},
    ),
    happenings: [happening(1200, "a workload needs a larger kind of machine", "gpu-1", 1800)],
  },
  {
    does: "lets all machines sleep at once",
    invariant: "no pool is put under its minimum",
    sabotage: without("capacity"),
    happenings: [happening(400, "all are ordered at once", "gpu-1")],
    capacity: { min: 1 },
  },
  {
    does: "leaves a pool under its minimum and tells nobody",
    invariant: "a pool under its minimum wakes a machine, or a person is told",
    sabotage: { ...wakesNothing, store: dropListWrites("put") },
    happenings: [happening(1200, "off", "gpu-5"), happening(1200, "off", "gpu-1"), happening(4000, "release", "gpu-1")],
    capacity: { min: 1 },
  },
  {
    does: "does not count watts",
    invariant: "no machine is switched on beyond the limit of watts",
    sabotage: without("watts"),
    happenings: [happening(1200, "all are ordered at once", "gpu-1", 20, 1)],
  },
  {
    does: "does not count wakes",
    invariant: "no cause wakes a machine more than six times a day",
    sabotage: miswritten("capacity/machine.", () => ({ lately: [] })),
    happenings: [happening(1200, "a workload flaps", "gpu-1", 20, 48), happening(8000, "release", "gpu-1")],
  },
  {
    does: "takes every boot for short",
    invariant: "a woken machine stays awake for three of its boots",
    sabotage: miswritten("capacity/machine.", () => ({ bootMs: 1000 })),
    happenings: [happening(1200, "wake", "gpu-5")],
  },
  {
    does: "overlooks pods",
    invariant: "only an empty machine of the pool is put to sleep",
    sabotage: misled("sleep", ({ cluster }) => ({ cluster: { ...cluster, pods: async () => [] } })),
    happenings: [onePod, happening(1500, "all are ordered at once", "gpu-1")],
  },
  {
    does: "overlooks volumes",
    invariant: "only an empty machine of the pool is put to sleep",
    sabotage: misled("sleep", ({ cluster }) => ({ cluster: { ...cluster, attachments: async () => [] } })),
    happenings: [happening(400, "a volume is stuck", "gpu-1", 900)],
  },
  {
    does: "wakes an opened machine without asking",
    invariant: "a sleeper that somebody touched is not woken without a yes",
    sabotage: unasked("wake"),
    happenings: [happening(1000, "a sleeper is opened", "gpu-1"), onePod],
  },
  {
    does: "wakes machines on battery",
    invariant: "nothing is switched on while the site is on battery",
    sabotage: without("battery"),
    happenings: [happening(1200, "mains fails", "gpu-1", 400), happening(1500, "wake", "gpu-1")],
    capacity: { min: 0, ups: true },
  },
  {
    does: "does not record that a machine sleeps",
    invariant: "no sleeper has an open incident",
    sabotage: misled("sleep", ({ capacity }) => ({ capacity: { ...capacity, fallAsleep: async () => undefined } })),
    happenings: [happening(400, "sleep", "gpu-1")],
    capacity: { min: 0, node: "keep" },
  },
  {
    does: "takes a person's off for sleep",
    invariant: "nothing is sent against a freeze, a hold or a person's word",
    sabotage: miswritten("ledger/", ({ want }: LedgerEntry) => (want === "off" ? { asleep: true, emitted: true } : {})),
    happenings: [happening(1000, "off", "gpu-1"), onePod],
  },
  { does: "wakes nothing", invariant: "no pod waits for a sleeper without a true reason", sabotage: wakesNothing, happenings: [onePod] },
  {
    does: "blames BMCs that answer",
    invariant: "no pod waits for a sleeper without a true reason",
    sabotage: miswritten("seen/power.", ({ since, state }: Record<string, string>) =>
      state === "off" ? { silent: { since, why: "timeout" } } : {},
    ),
    happenings: [onePod],
  },
];
