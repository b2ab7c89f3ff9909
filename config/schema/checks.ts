import { z } from "zod";
import { type Check, checkOccasions } from "#adapters/checks/port.ts";
import { compileCondition } from "#adapters/cluster/kubernetes/checks/cel.ts";
import { duration } from "#adapters/quantities.ts";
import { choice, like, named, path, Refused, section, text, value, word } from "#adapters/values.ts";
import { milliseconds, present } from "#events";

const matching = (grammar: RegExp, what: string, example: string) =>
  value(
    `${what}, such as ${example}`,
    (given) => (grammar.test(given) ? given : new Refused(`is not ${what}`, `Write it like ${example}`)),
    word(grammar, example),
  );

const objects = section({
  apiVersion: matching(/^([a-z0-9][a-z0-9.-]*\/)?v[0-9a-z]+$/, "an API version", "apps/v1").describe(
    "As written in the objects' manifests.",
  ),
  kind: matching(/^[A-Z][A-Za-z0-9]*$/, "a kind", "Deployment").describe("As written in the objects' manifests."),
  namespace: matching(/^[a-z0-9][a-z0-9-]*$/, "a namespace", "databases")
    .optional()
    .describe("Only in this namespace."),
  name: matching(/^[\w.:-]+$/, "the name of an object", "main")
    .optional()
    .describe("Only the object with this name."),
  labels: text("a label selector, such as app=web").optional().describe("Only objects that match this label selector."),
});

const condition = value(
  "an expression in CEL",
  (given) => {
    const compiled = compileCondition(given);
    const fix =
      "Write CEL with object, status, machine and node, such as status.readyReplicas == object.spec.replicas. docs/how-to/repairs.md#health-checks lists the supported functions";
    return typeof compiled === "string" ? new Refused(`is not a condition: ${compiled}`, fix) : given;
  },
  like(/\S/, "status.readyReplicas == object.spec.replicas"),
);

const occasion = choice(checkOccasions, { upgrade: "Write before, after or both", rollout: "Write before, after or both" });

const check = section({
  objects: objects.optional().describe("The Kubernetes objects that must meet the condition. At least one must exist."),
  condition: condition.optional().describe("CEL expression that must be true for every object."),
  job: path.optional().describe("File with a Job that must succeed on the cordoned machine."),
  when: z
    .array(occasion)
    .optional()
    .describe("When the check runs; default before and after for a condition, and after, rebuild and repair for a Job."),
  within: duration("3h").optional().describe("How long to wait for the check to pass; default 10m for a condition, 30m for a Job."),
  every: duration("30d").optional().describe("How often the check runs on an idle machine, if when includes idle; default 24h."),
}).superRefine(({ condition, every, job, objects, when, within }, context) => {
  const refuse = (key: string, message: string, fix: string): void =>
    context.addIssue({ code: "custom", path: [key], message, params: { fix } });
  if (every && !when?.includes("idle"))
    refuse("every", "This applies only to checks on idle machines", "Add idle to when, or remove every");
  if (within && when?.includes("recovery") && milliseconds(within) > milliseconds("1h"))
    refuse("within", "This is too long for a check after a recovery", "Use at most 1h, or remove recovery from when");
  if (job === undefined ? objects && condition : !objects && !condition) return;
  const message = job === undefined ? "This is neither a condition on objects nor a Job" : "A check cannot be both a Job and a condition";
  context.addIssue({ code: "custom", message, params: { fix: "Set either objects and condition, or job" } });
});

/** `checks` of `defaults`, a pool or a machine. A name must fit into that of a Job. */
export const checks = named(/^[a-z0-9]([a-z0-9.-]{0,38}[a-z0-9])?$/, check);

/** The checks of all levels, the most specific last: it replaces a check with the same name. `undefined` if there is none. */
export function mergeChecks(...levels: readonly (z.output<typeof checks> | undefined)[]): readonly Check[] | undefined {
  const written: z.output<typeof checks> = Object.assign({}, ...levels);
  const merged = Object.entries(written).flatMap(([name, { condition, every, job, objects, when, within }]): Check[] => {
    if (job !== undefined)
      return [{ name, job, when: when ?? ["after", "rebuild", "repair"], within: within ?? "30m", ...present({ every }) }];
    if (!objects || !condition) return [];
    const { apiVersion, kind, ...only } = objects;
    return [
      {
        name,
        objects: { apiVersion, kind, ...present(only) },
        condition,
        when: when ?? ["before", "after"],
        within: within ?? "10m",
        ...present({ every }),
      },
    ];
  });
  return merged.length > 0 ? merged : undefined;
}
