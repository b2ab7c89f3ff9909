import type { BaselineKind } from "#adapters/operator/port.ts";
import type { Expected, Item, Unread } from "../../../shared/rules/baseline/baseline.ts";

interface KindRules {
  readonly plural: string;
  /** Set for devices, which can be replaced: the noun, and the state of one that does not work. */
  readonly device?: { readonly noun: string; readonly failed: string };
  readonly format?: (amount: number) => string;
  /** How far a reading may fall below this amount without counting as a loss. */
  readonly tolerance?: (amount: number) => number;
}

const gibibyte = 2 ** 30;
const gibibytes = (bytes: number): string => `${Number((bytes / gibibyte).toFixed(1))} GiB`;
const speed = (megabits: number): string => (megabits < 1000 ? `${megabits} Mbit/s` : `${megabits / 1000} Gbit/s`);

/** How each kind is compared and described. */
export const kinds: Readonly<Record<BaselineKind, KindRules>> = {
  gpus: { plural: "GPUs" },
  // Only resources that are measured in bytes reach millions, and those vary a little.
  resources: { plural: "extended resources", tolerance: (amount) => (amount > 1e6 ? amount / 100 : 0) },
  // Kernels and firmware reserve different amounts. Losing one of 96 memory modules still exceeds the tolerance of 1 %.
  memory: { plural: "memory", format: gibibytes, tolerance: (bytes) => Math.max(gibibyte / 2, bytes / 100) },
  cores: { plural: "cores" },
  disks: {
    plural: "disks",
    device: { noun: "disk", failed: "without capacity" },
    format: (bytes) => `${Number((bytes / 1e9).toFixed(1))} GB`,
    tolerance: (bytes) => bytes / 100,
  },
  links: { plural: "links", device: { noun: "link", failed: "down" }, format: speed },
  rdma: { plural: "RDMA ports", device: { noun: "RDMA port", failed: "down" }, format: speed },
  longhorn: { plural: "Longhorn disks", device: { noun: "Longhorn disk", failed: "not ready" } },
  ceph: { plural: "Ceph OSDs", device: { noun: "Ceph", failed: "not ready" } },
};

export const amountText = ({ amount, kind }: Item): string => (amount === undefined ? "" : (kinds[kind].format ?? String)(amount));

/** Such as `link eno1 is down`, or `memory: 96 GiB instead of 128 GiB`. */
export function lossText(item: Expected): string {
  const { device } = kinds[item.kind];
  const left = item.loss?.left ?? null;
  const subject = device ? `${device.noun} ${item.name}` : item.name;
  if (device && !left) return `${subject} is ${left === null ? "missing" : device.failed}`;
  return `${subject}: ${amountText({ ...item, amount: left ?? 0 })} instead of ${amountText(item)}`;
}

/** Names the unreadable kinds, with the first error. */
export const unreadText = (unread: readonly Unread[]): string =>
  `its ${unread.map(({ kind }) => kinds[kind].plural).join(" and ")} cannot be read: ${unread[0]?.why}`;
