import { expect, test } from "vitest";
import { files, read } from "#test/docs/pages.ts";
import { findLayerErrors, layers } from "./layers.ts";

const core = files("{events,functions}/**/*.ts");
// config/public/ is a package of its own, in which the aliases do not resolve.
const sources = [...core, ...files("config/**/*.ts").filter((file) => !file.startsWith("config/public/"))];

test("every file in events/, functions/ and config/ follows the layers", () => {
  expect(sources.flatMap((file) => findLayerErrors(file, read(file)))).toEqual([]);
});

test("events/ and functions/ use timeoutOn or withTimeout, because AbortSignal.timeout ignores fake time", () => {
  expect(core.filter((file) => read(file).includes("AbortSignal.timeout"))).toEqual(["events/util/clock.ts"]);
});

test("every layer has files", () => {
  expect(layers.filter((layer) => !sources.some((file) => file.startsWith(layer)))).toEqual([]);
});

test("the layers of one folder are adjacent, so that no two folders can import each other", () => {
  const folders = layers.map((layer) => layer.split("/", 2).join("/"));
  expect(folders.filter((folder, index) => folder !== folders[index - 1])).toEqual([...new Set(folders)]);
});

test.each(["events", "functions"])("the listing of %s/ fits on one screen", (folder) => {
  expect(files(`${folder}/*`).length).toBeLessThanOrEqual(24);
});

test("no file suppresses Biome's rules for imports", () => {
  const all = [...core, ...files("{adapters,config}/**/*.ts")];
  expect(all.filter((file) => /biome-ignore.*(noRestrictedImports|noImportCycles)/.test(read(file)))).toEqual([]);
});

test.each([
  ["events/util/clock.ts", "../store/store.ts", "events/store/ is a later layer"],
  ["events/util/clock.ts", "../mod.ts", "events/mod.ts is a later layer"],
  ["events/util/clock.ts", "#events", "relative path"],
  ["events/util/clock.ts", "#events/store/store.ts", "relative path"],
  ["events/util/clock.ts", "#plain", "relative path"],
  ["functions/shared/steps/drain.ts", "lightsout", "relative path"],
  ["functions/shared/steps/drain.ts", "#functions/shared/steps/power.ts", "relative path"],
  ["functions/shared/steps/drain.ts", "../../../events/runs/permit.ts", "by its alias"],
  ["functions/shared/steps/drain.ts", "../../../config/load.ts", "by its alias"],
  ["functions/shared/steps/drain.ts", "../../scaling/steps/timed-wake.ts", "functions/scaling/ is a later layer"],
  ["functions/recovery/steps/lost.ts", "../../repair/steps/repair.ts", "functions/repair/ is a later layer"],
  ["functions/recovery/controllers/controller.ts", "../steps/lost.ts", "only runbooks and steps"],
  ["functions/guards/quiet.ts", "#events/testing/mod.ts", "only testing/"],
  ["functions/guards/quiet.ts", "../power/power-on.ts", "only runbooks and steps"],
  ["functions/drift/rules/differences.ts", "../../shared/probes/lost.ts", "imports only rules"],
  ["config/schema/paths.ts", "../wire/api-certificate.ts", "config/wire/ is a later layer"],
  ["config/load.ts", "./commands/copy.ts", "config/commands/ is a later layer"],
  ["config/wire/compose.ts", "../main.ts", "config/main.ts is a later layer"],
  ["config/wire/compose.ts", "#config/commands/copy.ts", "relative path"],
  ["functions/operator/why.ts", "../guards/quiet.ts", "functions/guards/ is a later layer"],
])("%s must not import %s in any form", (file, specifier, why) => {
  for (const form of ['import type {\n  A,\n} from "…";', 'export * from "…";', 'import "…";', 'await import(\n  "…"\n);']) {
    expect(findLayerErrors(file, form.replace("…", specifier)), form).toEqual([expect.stringContaining(why)]);
  }
});

test.each([
  ["functions/cooling/fans.ts", "is in no layer", "export default defineRunbook({});"],
  ["functions/shared/helpers.ts", "is in no layer", ""],
  ["functions/power/helpers.ts", "is not a runbook", "export const limit = 1;"],
  ["functions/power/steps/reset.ts", "is a runbook", "export default defineRunbook({});"],
])("%s is rejected because it %s", (file, why, source) => {
  expect(findLayerErrors(file, source)).toEqual([expect.stringContaining(why)]);
});

test.each([
  'import { uncordonUnchecked as release } from "../../shared/steps/uncordon.ts";',
  'import { uncordon as release } from "../../shared/steps/public-service.ts";',
  "await ports.cluster.uncordon(machine, step.self, signal);",
  "const { uncordon: release } = ports.cluster;",
])("a third way to uncordon is rejected: %s", (source) => {
  expect(findLayerErrors("functions/power/steps/new.ts", source)).toEqual([expect.stringContaining("Use removeOwnCordon")]);
});

test.each([
  "return {\n  ...step,\n  act,\n};",
  "const asking = { ...wakeStep, approve };",
  'const asking = { ...prefixed(step, "again: "), approve };',
  "return Object.assign({}, run.step, { act });",
])("a copy of step is rejected: %j", (source) => {
  expect(findLayerErrors("functions/power/steps/new.ts", source)).toEqual([expect.stringContaining("copies step")]);
});
