const singleQuoted = "'[^']*'";
const doubleQuoted = String.raw`"(?:\\.|[^"\\])*"`;
const quoted = `(?:${singleQuoted}|${doubleQuoted})`;
const assignment = new RegExp(String.raw`^[ \t]*(\w+)[ \t]*=[ \t]*((?:${quoted}[ \t]*)*)((?:\\.|[^\\\r\n])*)`, "gms");

/** A backslash before a line break continues the line. */
const unescaped = (_: string, character = ""): string => (character === "\n" ? "" : character);

const unquoted = (text: string): string =>
  text.startsWith("'") ? text.slice(1, -1) : text.slice(1, -1).replace(/\\(["\\`$\n])/g, unescaped);

/** Reads variables as `EnvironmentFile=` in systemd.exec(5) does. Node's `parseEnv` has other rules for backslashes and for `#`. */
export function parseEnvironmentFile(text: string): Record<string, string> {
  const variables = text.matchAll(assignment).map(([, name, inQuotes = "", bare = ""]) => {
    const parts = inQuotes.match(new RegExp(quoted, "gs")) ?? [];
    return [name, parts.map(unquoted).join("") + bare.replace(/\\(.)|[ \t]+$/gs, unescaped)];
  });
  return Object.fromEntries(variables);
}
