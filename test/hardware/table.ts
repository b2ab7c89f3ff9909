import { join } from "node:path";
import { drivers } from "#adapters/power/drivers.ts";
import { type CheckName, type CheckResult, checkTitles, resultOf, type Transcript } from "#adapters/power/transcript.ts";
import { table } from "#test/docs/markdown.ts";
import { folder, readTranscript, transcriptFiles } from "./folder.ts";

const columns: readonly CheckName[] = ["power-on", "force-off", "graceful-off", "set-override", "event-log", "watts"];
const words: Readonly<Record<CheckResult, string>> = { passed: "passed", failed: "**failed**", "not-tried": "not tried" };

/** A BMC's texts must not become links, tags or code. */
const plain = (text: string): string =>
  text
    .replace(/[^\w .,()+/-]|\/\//g, " ")
    .replaceAll("_", "\\_")
    .replace(/ +/g, " ")
    .slice(0, 80);

function rowOf({ product: { firmware = "unknown", manufacturer, model }, protocol, simulator, steps, traffic }: Transcript): string[] {
  const name =
    simulator === undefined ? plain([manufacturer, model].filter(Boolean).join(" ") || "unknown") : `${plain(simulator)} (simulator)`;
  const scope = traffic.some(({ isWrite }) => isWrite) ? "" : ", read only";
  return [name + scope, plain(firmware), drivers[protocol].name, ...columns.map((check) => words[resultOf(steps, check)])];
}

/** The table of docs/reference/hardware.md: a row for each transcript, real products first. */
export function transcriptTable(place = folder): string {
  const all = transcriptFiles(place).map((name) => readTranscript(join(place, name)));
  const sorted = all.toSorted((one, other) => Number(one.simulator !== undefined) - Number(other.simulator !== undefined));
  return table(["product", "BMC firmware", "protocol", ...columns.map((check) => checkTitles[check])], sorted.map(rowOf));
}
