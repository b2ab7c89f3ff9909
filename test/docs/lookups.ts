import { bootSettings } from "#adapters/machineconfig/effects.ts";
import { otherNames } from "#config/schema/csv-columns.ts";
import { remedies, xidEntry, xidName, xidSource } from "#functions/shared/rules/gpus/xids.ts";
import { transcriptTable } from "#test/hardware/table.ts";
import { code, table } from "./markdown.ts";

/** The lookup tables of the code that users need to consult, by the name between the markers. */
export const lookups = (): Readonly<Record<string, string>> => ({
  "csv-headers": csvHeaders(),
  "boot-settings": bootOnly(),
  xids: xids(),
  transcripts: transcriptTable(),
});

function csvHeaders(): string {
  const rows = Object.entries(otherNames).map(([key, names]) => [code(key), names.split(", ").map(code).join(", ")]);
  return table(["key", "other headers, in order of precedence"], rows);
}

function bootOnly(): string {
  const groups = Map.groupBy(bootSettings, ({ liveFrom }) => (liveFrom === undefined ? "all versions" : `before 1.${liveFrom}`));
  const rows = [...groups].map(([versions, settings]) => [
    versions,
    settings.map(({ name }) => (name.includes(" ") ? name : code(name))).join(", "),
  ]);
  return table(["Talos", "settings"], rows);
}

function xids(): string {
  const codes = Array.from({ length: 1000 }, (_, xid) => xid);
  const rows = remedies.map((remedy) => {
    const names = codes.filter((xid) => xidEntry(xid)?.remedy === remedy).map((xid) => xidName(xid).replace("Xid ", ""));
    return [code(remedy), names.join(", ")];
  });
  return `${table(["verdict", "Xids"], rows)}\n\nSource: [NVIDIA's catalogue](${xidSource.url}), as of ${xidSource.read}.`;
}
