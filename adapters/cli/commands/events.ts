import type { Command } from "commander";
import type { FeedPage, PublicEvent } from "#adapters/operator/port.ts";
import { harmlessJson } from "#plain";
import { Failure } from "../failure.ts";
import type { Shell } from "../shell.ts";
import { valueText } from "../values.ts";

interface Options {
  readonly follow?: boolean;
  readonly limit: string;
  readonly type?: string;
  readonly machine?: string;
}

const retryMs = 1000;
/** Enough for a restart of the server. */
const maxRetries = 300;

/** `events`: shows or follows the public event feed. */
export function eventsCommand(program: Command, shell: Shell): void {
  program
    .command("events")
    .description("show recent events, newest last")
    .option("-f, --follow", "then print new events as they happen; with --json, one CloudEvent per line")
    .option("--type <types>", "only events of these types, such as node-lost,run-finished")
    .option("--machine <machine>", "only events about this machine")
    .option("--limit <count>", "how many recent events", "20")
    .action(
      shell.action(async ({ follow, limit, ...filter }: Options) => {
        const page = await shell.client.get<FeedPage>(`/v1/events/recent?${new URLSearchParams({ ...filter, limit })}`);
        if (follow) return followEvents(shell, `/v1/events?${new URLSearchParams(filter)}`, page);
        shell.show(page, () => (page.events.length === 0 ? ["No events"] : page.events.map(lineOf)));
        return "ok";
      }),
    );
}

const lineOf = ({ data, subject, time, type }: PublicEvent): string => `${time}  ${type}  ${subject}  ${valueText(data)}`;

/** Prints a page and all later events. After a broken connection it resumes without a gap. */
async function followEvents(shell: Shell, path: string, page: FeedPage): Promise<never> {
  const print = (event: PublicEvent): void =>
    shell.json ? shell.hooks.out(harmlessJson(JSON.stringify(event))) : shell.say(lineOf(event));
  for (const event of page.events) print(event);
  let lastId = String(page.position);
  let retries = 0;
  for (;;) {
    try {
      for await (const { data, id } of shell.client.events(path, lastId)) {
        lastId = id;
        print(JSON.parse(data) as PublicEvent);
      }
      retries = 0;
    } catch (error) {
      if (!(error instanceof Failure) || error.exit === "unauthorised" || retries >= maxRetries) throw error;
      if (retries === 0) shell.hooks.err(`${error.message}. Reconnecting`);
      retries += 1;
    }
    await shell.clock.sleep(retryMs);
  }
}
