import { fedBy } from "#functions/rules/battery.ts";
import type { Supply } from "#functions/ups/supplies.ts";
import type { Config } from "./schema.ts";

/** Every UPS of the configuration. Connects to none. */
export async function openSupplies({ machines, ups }: Pick<Config, "machines" | "ups">): Promise<readonly Supply[]> {
  if (!ups) return [];
  const { createNut } = await import("#adapters/ups/nut.ts");
  return Object.entries(ups).map(([name, { back, off, ...at }]) => ({
    ...{ name, off, back },
    device: createNut({ name, ...at }),
    feeds: fedBy(name, machines),
  }));
}
