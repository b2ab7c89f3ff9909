import { shellWord } from "#plain";
import { Failure } from "./failure.ts";
import type { GroupOptions } from "./scope.ts";
import type { RecordResult, Shell } from "./shell.ts";
import { paint } from "./text.ts";

const progressEveryMs = 5000;
/** How many of the resources that could not be read are named. */
const maxUnread = 5;

const removed = "accounts, sessions, certificates, licences, BIOS settings, IP addresses, host names and secrets";
const stays = "serial numbers, uuids, MAC addresses, models, firmware versions, sensor readings and the other entries of its logs";

/** `doctor <machine> --record <file>`. Progress goes to the standard error. */
export async function recordBmc(
  shell: Shell,
  machines: readonly string[],
  file: string,
  { config, pool, rack }: GroupOptions & { readonly config: string },
): Promise<"ok"> {
  const { clock, hooks } = shell;
  const [machine] = machines;
  if (machine === undefined || machines.length > 1 || (pool ?? rack) !== undefined) {
    throw new Failure("usage", "--record takes the name of one machine, and no pool or rack", {
      hint: `For example: lightsout doctor ${machine === undefined ? "<machine>" : shellWord(machine)} --record bmc.json.gz`,
    });
  }
  if (!hooks.record) throw new Failure("failed", "This program cannot record a BMC", { hint: "Use the lightsout command" });
  let toldAt: number | undefined;
  const result = await hooks.record({
    config,
    machine,
    file,
    onProgress({ left, read }) {
      if (toldAt !== undefined && clock.mono() - toldAt < progressEveryMs) return;
      hooks.err(toldAt === undefined ? `Reading the BMC of ${machine}, which can take minutes` : `${read} read, ${left} more found so far`);
      toldAt = clock.mono();
    },
  });
  shell.show({ ...result, removed, stays }, () => resultLines(result));
  return "ok";
}

function resultLines({ cutOff, file, machine, resources, unread }: RecordResult): string[] {
  const gaps = [
    ...(unread.length > 0 ? [paint("yellow", `Resources that the BMC did not return: ${unread.length}`)] : []),
    ...unread.slice(0, maxUnread).map(({ why }) => `  ${why}`),
    ...(cutOff > 0 ? [paint("yellow", `The recording has reached its limit: ${cutOff} more links were not followed`)] : []),
  ];
  return [
    `Saved ${resources} resources of ${machine}'s BMC in ${file}, which only you can read.`,
    ...gaps,
    `Removed: ${removed}.`,
    `Still included: ${stays}.`,
    "Review the file before you share it: a vendor may store private data in unexpected places.",
  ];
}
