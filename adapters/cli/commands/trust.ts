import type { Command } from "commander";
import type { Why } from "#adapters/operator/port.ts";
import type { Accepted } from "../accepted.ts";
import { segment } from "../client.ts";
import { Failure } from "../failure.ts";
import { trustLine } from "../journal.ts";
import { applyToEach, chooseMachines, chooseScopes, type GroupOptions, readMachine, type Scope, scopeText } from "../scope.ts";
import type { Shell } from "../shell.ts";
import { paint } from "../text.ts";

/** What `trust` accepts as its last word. */
export const trustLevels = ["observe", "ask", "auto"];

/** `trust`: sets or shows how much a machine or a pool lets Lightsout do. */
export function trustCommand(program: Command, shell: Shell): void {
  program
    .command("trust")
    .description(
      "set whether Lightsout only observes, asks for approval or acts automatically; without a level, show a machine's current trust",
    )
    .usage("[options] [machines...] [observe|ask|auto]")
    .argument(
      "[machines...]",
      "machine names, then the level: observe, ask or auto; `pool <pool>` and `rack <rack>` are the same as --pool and --rack",
    )
    .option("--pool <pool>", "the whole pool")
    .option("--rack <rack>", "each machine that is currently in this rack")
    .action(
      shell.action(async (words: readonly string[], group: GroupOptions) => {
        const trust = words.at(-1);
        if (trust === undefined) throw new Failure("usage", "A machine or a level is missing", { hint: "See: lightsout trust --help" });
        if (words.length === 1 && (group.pool ?? group.rack) === undefined) return show(shell, readMachine(trust));
        if (!trustLevels.includes(trust))
          throw new Failure("usage", `"${trust}" is not one of ${trustLevels.join(", ")}`, { hint: "Put the level last" });
        const scopes = await scopesOf(shell, words.slice(0, -1), group);
        return applyToEach(shell, scopes, async (about) => {
          const accepted = await shell.client.post<Accepted>("/v1/trust", { ...about, trust });
          const why = about.scope === "machine" ? await readWhy(shell, about.name) : undefined;
          return { answer: accepted, lines: [`${scopeText(about)}: ${trust}`, ...(why ? effectiveLevelLines(why) : [])] };
        });
      }),
    );
}

/** Explains a level that does not take full effect yet. */
function effectiveLevelLines(why: Why): string[] {
  if (why.trustInForce === why.trust) return [];
  const { eviction } = why;
  const evicts = eviction && eviction.obstacle === undefined ? [`Early eviction needs no drill: ${eviction.text}`] : [];
  return [paint("yellow", `The effective level is ${trustLine(why)}`), ...evicts];
}

/** A rack has no level of its own: it would compete with that of the pool. So each of its machines gets the level. */
async function scopesOf(shell: Shell, words: readonly string[], group: GroupOptions): Promise<readonly Scope[]> {
  if (group.rack !== undefined) return (await chooseMachines(shell, words, group)).map((name) => ({ scope: "machine", name }));
  const scopes = await chooseScopes(shell, words, group, ["machine", "pool", "rack"]);
  return scopes[0]?.scope === "rack" ? scopesOf(shell, [], { rack: scopes[0].name }) : scopes;
}

const readWhy = (shell: Shell, machine: string) => shell.client.get<Why>(`/v1/machines/${segment(machine)}/why`);

async function show(shell: Shell, name: string) {
  const why = await readWhy(shell, name);
  const { trust, trustInForce, trustWhy } = why;
  shell.show({ machine: name, trust, trustInForce, ...(trustWhy === undefined ? {} : { trustWhy }) }, () => [`${name}: ${trustLine(why)}`]);
  return "ok" as const;
}
