import { fileURLToPath } from "node:url";
import { type Checker, SignatureKind, SymbolFlags, type Symbol as TypeSymbol } from "typescript/unstable/sync";
import { builtinEvents } from "#events";
import * as lightsout from "#functions/mod.ts";
import { portNames } from "#functions/shared/define/define.ts";
import { withExports } from "#test/releases/types.ts";
import { code, table } from "./markdown.ts";
import { root } from "./pages.ts";

/** The exports that function authors need, by section. */
const calls = {
  declarations: ["defineFunction", "defineMachineEvent", "defineSchedule", "defineCommand", "defineEvent"],
  acts: ["takeOutOfService", "cordon", "gracefulOff", "forceOff", "stayOff", "powerOn", "proveReturned", "uncordon"],
  errors: ["RefusedError", "TerminalError", "DeniedError"],
  testing: ["testRun", "crashEverywhere", "createFakeWorld", "createFakeTime"],
};
const options = [
  "FunctionOptions",
  "ScheduleOptions",
  "CommandOptions",
  "InvokeOptions",
  "InvokeResult",
  "RestartOptions",
  "PowerOffOptions",
  "WakeOptions",
  "NotifyOptions",
  "RunOptions",
];
const testingTypes = ["TestRunOptions", "TestRun"];
const commonPorts = ["inventory", "cluster", "power", "talos", "secrets"];

/** The generated parts of docs/reference/function-api.md, from the exports and their TSDoc. */
export function functionApi(): Record<string, string> {
  return withExports(fileURLToPath(root), (checker, exports) => {
    const find = (wanted: string): TypeSymbol => {
      const found = exports.find(({ name }) => name === wanted);
      if (!found) throw new Error(`${wanted} is not exported`);
      return found.symbol;
    };
    const membersOf = (name: string) => checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(find(name)));
    const describe = (symbols: readonly TypeSymbol[], prefix = "") =>
      table(
        ["name", "description"],
        symbols.map((symbol) => [code(prefix + callOf(checker, symbol)), docOf(checker, symbol)]),
      );
    const ports = membersOf("Ports").filter(({ name }) => commonPorts.includes(name));
    const events = Object.entries(lightsout).flatMap(([name, value]) => (builtinEvents.includes(value) ? name : []));
    const list = (names: readonly string[]) => names.map(code).join(", ");
    const otherPorts = portNames.filter((name) => !commonPorts.includes(name));
    const portRows = ports.map((port) => portRow(checker, port));
    return {
      ...Object.fromEntries(Object.entries(calls).map(([section, names]) => [`api-${section}`, describe(names.map(find))])),
      "api-options": options
        .map((name) => `### ${name}\n\n${describe(membersOf(name).filter((member) => !isDeprecated(checker, member)))}`)
        .join("\n\n"),
      "api-test-options": testingTypes.map((name) => `### ${name}\n\n${describe(membersOf(name))}`).join("\n\n"),
      "api-steps": describe(membersOf("FunctionStep"), "step."),
      "api-ports": `${table(["port", "members"], portRows)}\n\nAdvanced ports: ${list(otherPorts)}.`,
      "api-events": list(events),
    };
  });
}

const isDeprecated = (checker: Checker, symbol: TypeSymbol): boolean =>
  symbol.getJsDocTags(checker).some(({ name }) => name === "deprecated");

/** The members of a port, or of what it gives for one machine. */
function portRow(checker: Checker, port: TypeSymbol): string[] {
  const type = checker.getTypeOfSymbol(port);
  const of = checker.getPropertiesOfType(type).find(({ name }) => name === "of");
  const [call] = of ? checker.getSignaturesOfType(checker.getTypeOfSymbol(of), SignatureKind.Call) : [];
  const members = checker
    .getPropertiesOfType(call ? checker.getReturnTypeOfSignature(call) : type)
    .filter((member) => !isDeprecated(checker, member));
  return [code(call ? `${port.name}.of(machine)` : port.name), members.map((member) => code(callOf(checker, member))).join(", ")];
}

/** A name with its parameters if it is called, and with `?` if it is optional. */
function callOf(checker: Checker, symbol: TypeSymbol): string {
  const signature = checker.getSignaturesOfType(checker.getTypeOfSymbol(symbol), SignatureKind.Call).at(-1);
  if (!signature) return symbol.flags & SymbolFlags.Optional ? `${symbol.name}?` : symbol.name;
  // A destructured parameter has no name.
  const nameOf = (parameter: TypeSymbol) =>
    parameter.name.startsWith("__")
      ? /Ports|Pick</.test(checker.typeToString(checker.getTypeOfSymbol(parameter)))
        ? "ports"
        : "options"
      : parameter.name;
  return `${symbol.name}(${signature.getParameters().map(nameOf).join(", ")})`;
}

function docOf(checker: Checker, symbol: TypeSymbol): string {
  const text = symbol.getDocumentationComment(checker).replaceAll(/\s+/g, " ").trim();
  if (text === "") throw new Error(`${symbol.name} is in the reference for function authors, so it needs a TSDoc comment`);
  const example = symbol
    .getJsDocTags(checker)
    .find(({ name }) => name === "example")
    ?.text?.trim();
  return example && !example.includes("//") ? `${text} Example: \`\` ${example.replaceAll(/\s+/g, " ")} \`\`` : text;
}
