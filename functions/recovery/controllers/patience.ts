import type { Inventory } from "#adapters/inventory/port.ts";
import { type BucketCopy, bucketCopy, type Duration, milliseconds, type RuntimeContext, settingsOf } from "#events";
import { bootsIn, firmwareIn, recentColdBoots } from "../../shared/fleet/boots.ts";
import { learnPatience } from "../../shared/rules/recovery/patience.ts";

type Records = ReadonlyMap<string, { readonly value: unknown }>;

/** The times that `lightsout.yaml` sets for a machine. A time that is left at its default is absent. */
export interface WrittenTimes {
  readonly patience?: Duration | undefined;
  readonly bootTime?: Duration | undefined;
}

/** Returns the same inventory, but a machine without a configured `patience` gets a grace period that is learned from its boots. */
export function withLearnedPatience(
  inventory: Inventory,
  { picture }: Pick<RuntimeContext, "picture">,
  writtenOf: (machine: string) => WrittenTimes | undefined,
): Inventory {
  /** `patience` is synchronous, so it reads these copies of the fleet picture's records instead of the store. */
  let known: readonly [seen: BucketCopy<"seen">, settings: Records] | undefined;
  const load = async () => {
    known = await Promise.all([bucketCopy(picture, "seen"), picture.records("settings")]);
  };
  picture.onChange((_, key) => {
    // If loading fails, the next change or the next recovery tries again.
    if (!known || /^(boots|drill|hardware)\./.test(key)) load().catch(() => undefined);
  });
  const isLearned = (name: string) => writtenOf(name)?.patience === undefined;
  return {
    ...inventory,
    patience(name) {
      if (!isLearned(name)) return inventory.patience(name);
      const [seen, settings = new Map()] = known ?? [];
      const boots = bootsIn(seen, name, settingsOf(inventory.machine(name), settings).drill);
      const hardware = { ...firmwareIn(seen, name), memory: boots.at(-1)?.hardware?.memory };
      const { bootTime } = writtenOf(name) ?? {};
      return `${learnPatience(recentColdBoots(boots), hardware, bootTime && milliseconds(bootTime)) / 1000}s`;
    },
    async learnPatience(name) {
      if (isLearned(name)) await load();
      return isLearned(name);
    },
  };
}
