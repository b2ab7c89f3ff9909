import type { TalosEtcd } from "../os/port.ts";

/** Reads the state of etcd from its members. */
export interface Etcd {
  /** The member on a control plane. Every failure is a `LightsoutError`. */
  of(machine: string): Pick<TalosEtcd, "members" | "alarms" | "status">;
}
