// Finds the workloads that only one machine or failure domain may run. It ignores room, so it is quick enough for any fleet.
import type { Load, Shape, Template } from "#adapters/scheduling/port.ts";
import { memoize } from "#events";
import { allows, labelOf } from "../../scaling/rules/fit.ts";

/**
 * Returns a function that narrows down the Nodes that a pod may select. Each pod with a local volume has a shape of its own, so trying
 * every Node would take quadratic time.
 */
function indexNodes(templates: readonly Template[]): (shape: Shape) => readonly Template[] {
  const byLabel = memoize((key: string) => Map.groupBy(templates, (template) => labelOf(template, key)), 1000);
  const offering = memoize((resource: string) => templates.filter((template) => offers(template, resource)), 1000);
  const withLabel = (key: string, values: readonly string[]): readonly Template[] => {
    const groups = values.map((value) => byLabel(key).get(value) ?? []);
    return groups.length > 1 ? groups.flat() : (groups[0] ?? []);
  };
  return (shape) => {
    const required = shape.selectors.filter((terms) => terms.length === 1).flat(2);
    const selected = required.filter(({ operator }) => operator === "In").map(({ key, values }) => withLabel(key, values));
    const lists = [...selected, ...resourcesOf(shape).map((resource) => offering(resource))];
    return lists.reduce((fewest, some) => (some.length < fewest.length ? some : fewest), templates);
  };
}

const offers = ({ allocatable }: Template, resource: string): boolean => (allocatable[resource] ?? 0) > 0;
const resourcesOf = ({ requests }: Shape): string[] => Object.keys(requests).filter((resource) => requests[resource] !== 0);

/**
 * The workloads that cannot run outside a place, by that place.
 *
 * @param placesOf the machine of a Node, and the domains whose failure would take it down
 */
export function findConfined({ nodes }: Load, placesOf: (node: string) => readonly string[]): Map<string, string[]> {
  const candidatesOf = indexNodes([...nodes.values()].map(({ template }) => template));
  const sharedPlaces = (shape: Shape): readonly string[] => {
    let shared: readonly string[] | undefined;
    for (const template of candidatesOf(shape)) {
      if (!allows(shape, template) || !resourcesOf(shape).every((resource) => offers(template, resource))) continue;
      shared = common(shared, placesOf(template.node));
      if (shared.length === 0) break;
    }
    return shared ?? [];
  };
  const byShape = new Map<string, readonly string[]>();
  const byWorkload = new Map<string, readonly string[]>();
  for (const { shape, workload } of nodes.values().flatMap(({ pods }) => pods)) {
    const places = byShape.get(shape.id) ?? sharedPlaces(shape);
    byShape.set(shape.id, places);
    byWorkload.set(workload, common(byWorkload.get(workload), places));
  }
  const pairs = [...byWorkload].flatMap(([workload, places]) => places.map((place) => ({ place, workload })));
  return new Map([...Map.groupBy(pairs, ({ place }) => place)].map(([place, same]) => [place, same.map(({ workload }) => workload)]));
}

const common = (known: readonly string[] | undefined, places: readonly string[]): readonly string[] =>
  known?.filter((place) => places.includes(place)) ?? places;
