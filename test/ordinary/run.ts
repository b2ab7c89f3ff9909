// `npm run tables`: plays the cells, and prints the tables as Markdown. Progress and stories go to stderr.
import { Command } from "commander";
import { publishedIds, storeResult } from "./published.ts";
import { type Cell, toMarkdown } from "./table.ts";
import { tables } from "./tables.ts";

const command = new Command("npm run tables --")
  .argument("[names...]", 'play only the cells whose "table / row / column" contains one of the names')
  .option("--story", "print the steps, the messages and the operator's actions of each cell")
  .option("--published", "play only the cells that the manual shows")
  .parse();
const names = command.args;
const tell = (line: string) => void process.stderr.write(`${line}\n`);

const ids = tables.flatMap(({ cells }) => cells.map(({ id }) => id));
const unknown = names.find((name) => !ids.some((id) => id.includes(name)));
if (unknown) command.error(`error: no cell has "${unknown}" in its name. Use a part of a name such as "${ids[0]}"`);

async function play(cell: Cell) {
  const outcome = await cell.play(command.opts().story ? tell : undefined);
  tell(`${cell.id}: ${outcome.broken.join(", ") || "passes"}: ${outcome.details}`);
  storeResult(cell.id, outcome);
  return { ...cell, ...outcome };
}

for (const { caption, cells, name } of tables) {
  const named = cells.filter(({ id }) => names.length === 0 || names.some((part) => id.includes(part)));
  const chosen = command.opts().published ? named.filter(({ id }) => publishedIds.includes(id)) : named;
  if (chosen.length === 0) continue;
  const played = await Array.fromAsync(chosen, play);
  const passed = played.filter(({ broken }) => broken.length === 0).length;
  process.stdout.write(`## ${name}: ${passed} of ${played.length} cells pass\n\n${caption}\n\n${toMarkdown(played)}\n\n`);
}
