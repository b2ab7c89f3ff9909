import { after, lasting, pool, type ShortHistory, withOperator } from "./exception-histories.ts";
import type { KnownDefect } from "./exceptions.ts";
import { happening } from "./kept.ts";

const hour = 3600;

/** Open defects. Each history fails without its exception. When a defect is fixed, delete the exception and move the history to `mended`. */
export const known: Readonly<Record<KnownDefect, ShortHistory>> = {
  "two-faults": lasting(
    28,
    [happening(110, "a part fails", "worker-1", hour, 3), happening(120, "its kubelet dies", "worker-1", hour, 3)],
    withOperator(),
  ),
  "requested-run": lasting(
    22,
    [
      happening(110, "sleep", "gpu-1"),
      after(/intent "power off"/, happening(0, "the STOP file", "gpu-1", hour)),
      happening(150, "hangs", "gpu-1"),
    ],
    { ...withOperator(), ...pool },
  ),
  "job-after-upgrade": lasting(
    17,
    [
      happening(120, "upgrade", "worker-1"),
      after(/os-reboot is on its way/, happening(1, "Lightsout is upgraded", "worker-1")),
      after(/interrupted/, happening(1, "a check fails", "worker-1", 600, 6)),
      after(/interrupted/, happening(300, "a worker dies", "worker-1")),
    ],
    { checks: true },
  ),
  "forgotten-version": lasting(
    22,
    [
      happening(60, "Kubernetes upgrade, agreed", "worker-4", hour, 2),
      happening(400, "its system breaks", "worker-4"),
      happening(460, "deletes its Node", "worker-4"),
      happening(470, "rebuild, agreed", "worker-4", 20, 2),
    ],
    { maintenance: true },
  ),
};
