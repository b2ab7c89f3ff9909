import type { RunningVersion, Tile } from "../../../operator/port.ts";
import { figure, joined } from "../words.ts";
import { html, mark, type View } from "./marks.ts";

/** The programs whose versions are known, by their keys. */
export const programs = [
  ["talos", "Talos"],
  ["kubernetes", "Kubernetes"],
] as const;

/** Whether both versions are known, and are not the same. */
export const differs = ({ declared, running }: RunningVersion): boolean => Boolean(running && declared && running !== declared);

/** Such as `v1.14.0, declared v1.13.9`. The declared version is named only where it is not the running one. */
const versionText = ({ declared, running }: RunningVersion): string =>
  joined([running, declared && declared !== running && `declared ${declared}`]);

/** A version for a list, with a mark if it is not the declared one. */
export const versionMark = (version: RunningVersion): View => html`${differs(version) && mark("differs")}${versionText(version)}`;

/** How many of these machines have each version, the most frequent first. */
export const tally = (machines: readonly Tile[], versionOf: (tile: Tile) => string | undefined): (readonly [string, number])[] =>
  [...Map.groupBy(machines, versionOf)]
    .flatMap(([version, all]) => (version ? [[version, all.length] as const] : []))
    .sort((a, b) => b[1] - a[1]);

/** Which Talos is declared for these machines, and which they run. */
export function upgradeText(machines: readonly Tile[]): string {
  const [declared, running] = (["declared", "running"] as const).map((key) => {
    const found = tally(machines, ({ versions }) => versions.talos[key]);
    return joined(found.map(([version, many]) => (many === machines.length ? version : `${version} on ${figure(many)}`)));
  });
  return joined([declared ? `Declared: Talos ${declared}.` : "No version is declared.", running && `Running: ${running}.`], " ");
}
