import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { readPage } from "#adapters/dashboard/assets.ts";
import { joinModules } from "#adapters/dashboard/join.ts";

test("joined modules run once each, in the order of their imports, and keep their own names", () => {
  const files: Record<string, string> = {
    "main.js":
      'import twice from "twice";\nimport { one as $ } from "outer";\nimport { two } from "./in/two.ts";\nseen.push(twice($ + two()));',
    "in/two.js": 'import { one } from "inner";\nconst n = one + 1;\nexport function two() { return n; }',
    inner: 'var $=1,n="inner";seen.push(n);export{$ as one};//# sourceMappingURL=inner.map',
    outer: 'export{one}from"inner";seen.push("outer");',
    twice: "export default function(n){return 2*n}",
  };
  const seen: unknown[] = [];
  const script = joinModules("main.js", (name) => files[name] ?? "");
  runInNewContext(script, { seen });
  expect(seen).toEqual(["inner", "outer", 6]);
});

test("the page loads only its own files and its libraries, and so no schema and no zod", async () => {
  const page = await readPage();
  const others = new Set<string>();
  joinModules("main.js", (path) => {
    if (!page.has(path)) others.add(path);
    return String(page.get(path) ?? "");
  });
  expect([...others].toSorted()).toEqual(["@preact/signals", "htm", "preact", "preact/hooks"]);
});
