import { posix } from "node:path";

/**
 * Joins a module and all that it imports into one, because a browser needs longer for many small files than for their content. Each module
 * keeps its own scope. Only named and default imports work, an export never changes its value, and only `main` may await at its top.
 *
 * @param read returns the JavaScript of a path, or of a package by its name
 */
export function joinModules(main: string, read: (name: string) => string): string {
  const parts = new Map<string, string>();
  const add = (importer: string, written: string): string => {
    const name = written.startsWith(".") ? posix.join(posix.dirname(importer), written).replace(/\.ts$/, ".js") : written;
    const place = `$modules["${name}"]`;
    if (!parts.has(name)) parts.set(name, `${place} = (() => {\n${returningExports(withImports(name))}})();`);
    return place;
  };
  const withImports = (name: string): string =>
    read(name)
      .replace(/\/\/# sourceMappingURL=.*/, "")
      .replace(/\bimport (\w+) from/g, "import { default as $1 } from")
      .replace(/\bimport ?({[^}]*}) ?from ?"(.+?)"/g, (_, names, from) => `const ${names.replaceAll(" as ", ": ")} = ${add(name, from)}`)
      .replace(
        /\bexport ?{([^}]*)} ?from ?"(.+?)"/g,
        (_, names, from) => `export {${names.replace(/\w+/g, `${add(name, from)}.$& as $&`)}}`,
      );
  const last = withImports(main);
  return ["const $modules = {};", ...parts.values(), `{\n${last}}`].join("\n");
}

function returningExports(source: string): string {
  const fields: string[] = [];
  const note = (field: string) => {
    fields.push(field);
    return "";
  };
  const body = source
    .replace(/^export (?=(?:const|function|async function) (\w+))/gm, (_, name) => note(name))
    .replace(/\bexport ?{([^}]*)}/g, (_, names) => note(names.replace(/([^\s,]+) as (\w+)/g, "$2: $1")))
    .replace(/\bexport default /, () => `${note("default: $default")}const $default = `);
  return `${body}\nreturn { ${fields.join(", ")} };\n`;
}
