import type { Bounded, Call, Container, Fields, Part, Shape } from "./shape.ts";

/** Whether programs get a value from Lightsout, or hand it over. */
type Flow = "gives" | "takes";

/** Something that a program may rely on, and that no longer holds. */
export interface Break {
  /** Such as `GET /v1/runs 200.total` or `Step.run(3).reads`. */
  readonly at: string;
  readonly what: string;
}

type Solid = Exclude<Shape, { readonly or: unknown }>;

/**
 * Finds what `then` offered and `now` does not. Additions pass: new names, fields, choices and optional arguments. What is gone fails, and
 * so does a field that is no longer always given, one that is newly required, and a tighter limit.
 *
 * @param options.isNewest only then a port may not demand a new method: one that a later release has is promised to that release's programs
 */
export function breaksOf(then: Part, now: Part, { isNewest = true }: { readonly isNewest?: boolean } = {}): Break[] {
  const handedOut = servicesOf(then);
  const results = new Map<string, readonly Break[]>();

  function compare(old: Shape, next: Shape, flow: Flow, at: string): readonly Break[] {
    if (!isReference(old)) return compareChoices(choicesOf(old, then), choicesOf(next, now), flow, at);
    if (flow === "takes" && onlyOurs.test(nameOf(old))) return [];
    if (flow === "takes" && handedOut.has(old)) return isNewest && !/^@(Omit|Pick|Fake)/.test(old) ? newMethods(old, next) : [];
    const pair = `${flow} ${old} ${JSON.stringify(next)}`;
    const known = results.get(pair);
    if (known) return known;
    // A shape that contains itself fits there if it fits everywhere else.
    results.set(pair, []);
    const found = compareChoices(
      choicesOf(old, then),
      choicesOf(next, now),
      flow,
      /^@(~|Omit|Pick|Partial|Readonly|Record)/.test(old) ? at : nameOf(old),
    );
    results.set(pair, found);
    return found;
  }

  function newMethods(old: string, next: Shape): Break[] {
    const [before, after] = [membersOf(old, then), membersOf(next, now)];
    const added = [...after].filter(([name, { isRequired, shape }]) => isRequired && !before.has(name) && isMethod(shape, now));
    return added.map(([name]) => ({ at: `${nameOf(old)}.${name}`, what: "is a new method that programs would have to implement" }));
  }

  function compareChoices(old: readonly Solid[], next: readonly Solid[], flow: Flow, at: string): readonly Break[] {
    if (next.includes("any") || (flow === "gives" && (old.includes("any") || old.includes("void")))) return [];
    const absent = flow === "gives" ? ["undefined", "null"].filter((none) => next.includes(none) && !old.includes(none)) : [];
    return [
      ...absent.map((none) => ({ at, what: `may now be ${none}` })),
      ...old.flatMap((choice) => {
        // A value that is now always given harms nobody.
        if (choice === "never" || (flow === "gives" && (choice === "undefined" || choice === "null"))) return [];
        const tried = next
          .filter((other) => isAlike(choice, other))
          .map((other) => compareSolid(choice, other, flow, at + tagOf(choice, old)));
        return tried.toSorted((one, other) => one.length - other.length)[0] ?? [{ at, what: `can no longer be ${shown(choice)}` }];
      }),
    ];
  }

  function compareSolid(old: Solid, next: Solid, flow: Flow, at: string): readonly Break[] {
    const limits = flow === "takes" ? tighterLimits(old, next).map((what) => ({ at, what })) : [];
    const [one, other] = [unbounded(old), unbounded(next)];
    if (typeof one === "string" || typeof other === "string") return limits;
    if ("of" in one && "of" in other)
      return [
        ...limits,
        ...one.args.flatMap((arg, index) => compare(arg, other.args[index] ?? "never", flow, one.of === "Array" ? `${at}[]` : at)),
      ];
    return compareFields(one as Fields, other as Fields, flow, at);
  }

  function compareFields(old: Fields, next: Fields, flow: Flow, at: string): readonly Break[] {
    const [before, after] = [fieldsOf(old), fieldsOf(next)];
    const kept = [...before].flatMap(([name, field]): readonly Break[] => {
      const [same, where] = [after.get(name) ?? after.get("*"), `${at}.${name}`];
      // A function that needs less of a port or of the worker's context still takes the whole.
      if (!same) return flow === "takes" && handedOut.has(field.shape) ? [] : [{ at: where, what: "is gone" }];
      const loosened = flow === "gives" && field.isRequired && !same.isRequired;
      return [...(loosened ? [{ at: where, what: "is no longer always there" }] : []), ...compare(field.shape, same.shape, flow, where)];
    });
    const demanded = [...after].filter(([name, { isRequired }]) => flow === "takes" && isRequired && !before.get(name)?.isRequired);
    return [
      ...kept,
      ...demanded.map(([name]) => ({ at: `${at}.${name}`, what: "is now required" })),
      ...compareCalls(old.call, next.call, flow, at),
      ...compareCalls(old.new, next.new, flow, `new ${at}`),
    ];
  }

  function compareCalls(old: Call | undefined, next: Call | undefined, flow: Flow, at: string): readonly Break[] {
    if (!old) return [];
    if (!next) return [{ at, what: "can no longer be called" }];
    const back = flow === "gives" ? "takes" : "gives";
    return [
      ...(flow === "gives" && next.needs > old.needs ? [{ at, what: `needs ${next.needs} arguments instead of ${old.needs}` }] : []),
      ...old.takes.flatMap((shape, index) => {
        const [same, where] = [next.takes[index], `${at}(${index + 1})`];
        return same === undefined ? [{ at: where, what: "is gone" }] : compare(shape, same, back, where);
      }),
      ...compare(old.gives, next.gives, flow, `${at}()`),
    ];
  }

  const all = (["gives", "takes"] as const).flatMap((flow) =>
    Object.entries(then[flow]).flatMap(([at, old]) => {
      const next = now[flow][at];
      return next === undefined ? [{ at, what: "is gone" }] : compare(old, next, onlyWritten.test(at) ? "takes" : flow, at);
    }),
  );
  return [...new Map(all.map((one) => [`${one.at} ${one.what}`, one])).values()];
}

/** Types that stored surfaces list among what Lightsout gives, although programs only write their values. */
const onlyWritten = /^lightsout: type (LeaseTimes|Precedence)$/;

/** What programs get and pass on, but never implement. */
const onlyOurs =
  /^(Step|Worker|WorkerBase|Office|\w+Context|GuardSources|Bus|Runs|Settings|Incidents|Ledger|Reservations|Claims|Attention|FleetPicture)$/;

/** The references to the objects with methods that functions, guards and tests get from Lightsout. As arguments they are only passed on. */
function servicesOf(part: Part): ReadonlySet<Shape> {
  const [seen, found] = [new Set<Shape>(), new Set<string>()];
  const visit = (shape: Shape): void => {
    if (seen.has(shape)) return;
    seen.add(shape);
    const members = [...membersOf(shape, part).values()];
    if (isReference(shape) && members.some((member) => isMethod(member.shape, part))) found.add(shape);
    for (const choice of choicesOf(shape, part).filter((one) => typeof one !== "string")) {
      const inside =
        "args" in choice ? choice.args : "is" in choice ? [] : [...Object.values(choice.has ?? {}), choice.call?.gives ?? "any"];
      for (const one of inside) visit(one);
    }
  };
  for (const name of ["Ports", "Step", "Permit", "Worker", "FakeWorld", "FakeTime"])
    visit(part.gives[`lightsout: type ${name}`] ?? part.gives[`lightsout/testing: type ${name}`] ?? "any");
  return found;
}

const membersOf = (shape: Shape, part: Part): ReturnType<typeof fieldsOf> =>
  fieldsOf(choicesOf(shape, part).find((choice): choice is Fields => typeof choice !== "string" && "has" in choice) ?? {});

const isMethod = (shape: Shape, part: Part): boolean => choicesOf(shape, part).some((one) => typeof one !== "string" && "call" in one);

const isReference = (shape: Shape): shape is `@${string}` => typeof shape === "string" && shape.startsWith("@");
const nameOf = (reference: string): string => reference.slice(1).replace(/~\d+$/, "");

function choicesOf(shape: Shape, part: Part): Solid[] {
  if (isReference(shape)) return choicesOf(part.shapes[shape.slice(1)] ?? "never", part);
  if (shape === "boolean") return ["false", "true"];
  return typeof shape !== "string" && "or" in shape ? shape.or.flatMap((choice) => choicesOf(choice, part)) : [shape];
}

const isBounded = (shape: Solid): shape is Bounded => typeof shape !== "string" && "is" in shape;
const unbounded = (shape: Solid): string | Container | Fields => (isBounded(shape) ? (shape.is as string | Container) : shape);

function fieldsOf({ has = {} }: Fields): Map<string, { shape: Shape; isRequired: boolean }> {
  return new Map(Object.entries(has).map(([name, shape]) => [name.replace(/\?$/, ""), { shape, isRequired: !/^\*$|\?$/.test(name) }]));
}

/** The fields with one fixed text, such as `is: "started"`, which tell the objects of a union apart. */
function tagsOf(shape: Solid): (readonly [string, string])[] {
  const has = (typeof shape !== "string" && "has" in shape && shape.has) || {};
  return Object.entries(has).flatMap(([name, value]) =>
    typeof value === "string" && value.startsWith('"') ? [[name, value] as const] : [],
  );
}

function tagOf(choice: Solid, among: readonly Solid[]): string {
  const [tag] = among.length > 1 ? tagsOf(choice) : [];
  return tag ? `<${JSON.parse(tag[1])}>` : "";
}

/** Whether `next` may be what has become of `old`. */
function isAlike(old: Solid, next: Solid): boolean {
  const [one, other] = [unbounded(old), unbounded(next)];
  if (typeof one === "string") return one === other || widerThan(one).includes(other as string);
  if (typeof other === "string") return false;
  if ("of" in one || "of" in other) return "of" in one && "of" in other && one.of === other.of;
  const tags = new Map(tagsOf(other));
  return tagsOf(one).every(([name, value]) => (tags.get(name) ?? value) === value);
}

function widerThan(leaf: string): readonly string[] {
  if (/^["`]/.test(leaf)) return ["string"];
  if (/^-?\d+$|^integer$/.test(leaf)) return ["integer", "number"];
  if (leaf === "void" || leaf === "undefined") return ["void", "undefined"];
  return /^-?\d/.test(leaf) ? ["number"] : [];
}

function tighterLimits(old: Solid, next: Solid): string[] {
  if (!isBounded(next)) return [];
  const before = isBounded(old) ? old.limits : {};
  return Object.entries(next.limits).flatMap(([name, limit]) => {
    const was = before[name];
    if (was === limit || (typeof old === "string" && /^["\d-]/.test(old) && admits(name, limit, JSON.parse(old)))) return [];
    const isWider = typeof was === "number" && typeof limit === "number" && (/max/i.test(name) ? limit > was : limit < was);
    // More alternatives behind a pattern only add to it.
    const isExtended = name === "pattern" && (String(limit).startsWith(`${was}|`) || keepsChoices(String(was), String(limit)));
    return isWider || isExtended ? [] : [`has the ${name} ${limit}${was === undefined ? "" : ` instead of ${was}`}`];
  });
}

/** Whether both patterns are lists of words, such as `^([aA]|[bB][ _-]?[cC])$`, and the new one has every old word. */
function keepsChoices(old: string, next: string): boolean {
  const [before, after] = [old, next].map((pattern) => /^\^\(((?:[\w[\]|-]|\[ _-\]\?)+)\)\$$/.exec(pattern)?.[1]?.split("|"));
  return before?.every((word) => after?.includes(word)) ?? false;
}

/** Whether a limit allows a value that was one of a few choices. */
function admits(name: string, limit: number | string, value: string | number): boolean {
  if (typeof limit === "string") return name === "pattern" && new RegExp(limit, "u").test(String(value));
  const size = typeof value === "string" ? value.length : value;
  return /max/i.test(name) ? size <= limit : size >= limit;
}

function shown(choice: Solid): string {
  const shape = unbounded(choice);
  if (typeof shape === "string") return shape;
  if ("of" in shape) return `a ${shape.of}`;
  const [tag] = tagsOf(shape);
  return tag ? `an object with ${tag.join(": ")}` : shape.call ? "a function" : "an object";
}
