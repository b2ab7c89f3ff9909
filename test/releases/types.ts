import { join } from "node:path";
import { API, type Checker, SignatureKind, SymbolFlags, type Type, TypeFlags, type Symbol as TypeSymbol } from "typescript/unstable/sync";
import { type Call, type Fields, type Part, type Shape, unionOf } from "./shape.ts";

const entryPoints = { lightsout: "functions/mod.ts", "lightsout/testing": "functions/testing/mod.ts" };

/** The types whose values programs write, and Lightsout reads. */
const writtenByPrograms = /Options$|^Scenario$/;

const isForeign = (symbol: TypeSymbol | undefined): boolean => symbol?.declarations.some(({ path }) => /\.d\.[cm]?ts$/.test(path)) === true;

/** Describes what the entry points of the checkout in `root` export, values and types, as the compiler sees it. */
export function describeExports(root: string): Part {
  return withExports(root, (checker, exports) => {
    const { shapeOf, shapes } = createDescriber(checker);
    const gives: Record<string, Shape> = {};
    const takes: Record<string, Shape> = {};
    for (const { entry, name, symbol } of exports) {
      const types = writtenByPrograms.test(name) ? takes : gives;
      if (symbol.flags & SymbolFlags.Type) types[`${entry}: type ${name}`] = shapeOf(checker.getDeclaredTypeOfSymbol(symbol));
      if (symbol.flags & SymbolFlags.Value)
        gives[`${entry}: ${name}`] = isForeign(symbol) ? "any" : shapeOf(checker.getTypeOfSymbol(symbol));
    }
    return { gives, takes, shapes };
  });
}

type Export = { readonly entry: string; readonly name: string; readonly symbol: TypeSymbol };

/** Calls `read` with the exports of the entry points, while the compiler runs. */
export function withExports<Result>(root: string, read: (checker: Checker, exports: readonly Export[]) => Result): Result {
  // Only what the entry points import is read. The project exists in memory alone.
  const config = join(root, "tsconfig.surface.json");
  const project = JSON.stringify({ extends: "./tsconfig.json", files: Object.values(entryPoints), include: [] });
  const fs = {
    readFile: (file: string) => (file === config ? project : undefined),
    fileExists: (file: string) => file === config || undefined,
  };
  const api = new API({ cwd: root, fs });
  try {
    const { checker, program } = api.updateSnapshot({ openProjects: [config] }).getProject(config) ?? {};
    if (!checker || !program) throw new Error(`TypeScript cannot open ${root}`);
    const exports = Object.entries(entryPoints).flatMap(([entry, file]) => {
      const source = program.getSourceFile(join(root, file));
      const module = source && checker.getSymbolAtLocation(source);
      if (!module) throw new Error(`TypeScript cannot read ${file}`);
      return checker
        .getExportsOfModule(module)
        .toSorted((one, other) => (one.name < other.name ? -1 : 1))
        .map((one) => ({ entry, name: one.name, symbol: one.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(one) : one }));
    });
    return read(checker, exports);
  } finally {
    api.close();
  }
}

function createDescriber(checker: Checker): { shapeOf: (type: Type | undefined) => Shape; shapes: Record<string, Shape> } {
  const shapes: Record<string, Shape> = {};
  const known = new Map<number, Shape>();
  const entered = new Set<number>();

  function shapeOf(type: Type | undefined): Shape {
    if (!type) return "any";
    const shape = known.get(type.id) ?? leafOf(type) ?? compositeOf(type);
    known.set(type.id, shape);
    return shape;
  }

  function leafOf(type: Type): Shape | undefined {
    if (type.flags & TypeFlags.AnyOrUnknown) return "any";
    if (type.isStringLiteralType()) return JSON.stringify(type.value);
    if (type.isTemplateLiteralType() || type.flags & TypeFlags.Boolean || type.isLiteralType() || type.isIntrinsicType())
      return checker.typeToString(type);
    // What depends on a type parameter has no shape of its own.
    if (type.flags & TypeFlags.Instantiable) return "any";
    if (!type.isObjectType()) return undefined;
    if (type.isTypeReference() && checker.isTupleType(type)) return { of: "Tuple", args: checker.getTypeArguments(type).map(shapeOf) };
    const symbol = type.getSymbol();
    if (!symbol || symbol.name.startsWith("__") || !isForeign(symbol) || !(symbol.flags & SymbolFlags.Type)) return undefined;
    const isContainer = /^(Readonly)?(Array|Map|Set)$|^Promise$|Iterable$|Generator$/.test(symbol.name) && type.isTypeReference();
    return isContainer ? { of: symbol.name.replace("Readonly", ""), args: checker.getTypeArguments(type).map(shapeOf) } : symbol.name;
  }

  /** A type that has a name, or contains itself, is described once and referred to. */
  function compositeOf(type: Type): Shape {
    const symbol = type.getAliasSymbol() ?? type.getSymbol();
    const hasName = symbol !== undefined && (symbol.flags & SymbolFlags.Type) !== 0 && !symbol.name.startsWith("__");
    const describe = (): Shape => (type.isUnionType() ? unionOf(type.getTypes().map(shapeOf)) : fieldsOf(type));
    if (!hasName && !entered.has(type.id)) {
      entered.add(type.id);
      const shape = describe();
      return known.get(type.id) ?? shape;
    }
    const stem = hasName ? symbol.name : "";
    let name = stem || "~1";
    for (let count = 2; name in shapes; count += 1) name = `${stem}~${count}`;
    shapes[name] = "any";
    known.set(type.id, `@${name}`);
    shapes[name] = describe();
    return `@${name}`;
  }

  function fieldsOf(type: Type): Fields {
    // Symbols as keys, and what a class inherits from `Error`, are not ours.
    const members = checker.getPropertiesOfType(type).filter((member) => !member.name.startsWith("__") && !isForeign(member));
    const types = members.length > 0 ? checker.getTypeOfSymbol(members) : [];
    const has = [
      ...members.map(({ flags, name }, at) => [flags & SymbolFlags.Optional ? `${name}?` : name, defined(flags, shapeOf(types[at]))]),
      ...checker.getIndexInfosOfType(type).map(({ valueType }) => ["*", shapeOf(valueType)]),
    ];
    const [call, construct] = [callOf(type, SignatureKind.Call), callOf(type, SignatureKind.Construct)];
    return { ...(has.length > 0 && { has: Object.fromEntries(has) }), ...(call && { call }), ...(construct && { new: construct }) };
  }

  /** Overloads are described as one call that takes and gives what any of them does. */
  function callOf(type: Type, kind: SignatureKind): Call | undefined {
    const calls = checker.getSignaturesOfType(type, kind).map((signature) => {
      const parameters = signature.getParameters();
      const optional = parameters.findIndex(isOptional);
      const takes = parameters.map((parameter) => shapeOf(checker.getTypeOfSymbol(parameter)));
      return { takes, needs: optional < 0 ? takes.length : optional, gives: shapeOf(checker.getReturnTypeOfSignature(signature)) };
    });
    if (calls.length === 0) return undefined;
    const length = Math.max(...calls.map(({ takes }) => takes.length));
    return {
      takes: Array.from({ length }, (_, at) => unionOf(calls.flatMap(({ takes }) => takes[at] ?? []))),
      needs: Math.min(...calls.map(({ needs }) => needs)),
      gives: unionOf(calls.map(({ gives }) => gives)),
    };
  }

  return { shapeOf, shapes };
}

function isOptional(parameter: TypeSymbol): boolean {
  const node = parameter.valueDeclaration?.resolve() as
    | Partial<Record<"questionToken" | "initializer" | "dotDotDotToken", unknown>>
    | undefined;
  return Boolean(node?.questionToken ?? node?.initializer ?? node?.dotDotDotToken);
}

/** Leaves out the `undefined` that an optional field implies. */
const defined = (flags: SymbolFlags, shape: Shape): Shape =>
  flags & SymbolFlags.Optional && typeof shape !== "string" && "or" in shape
    ? unionOf(shape.or.filter((one) => one !== "undefined"))
    : shape;
