import { type RuntimeContext, readAll, TooLongError } from "#events";
import type { Powers } from "../../power/port.ts";
import { createAlertPublisher } from "./alerts.ts";
import type { Destinations } from "./destinations.ts";

const largestBody = 256 * 1024;

/** Answers the requests of BMCs. Without a machine's token, every request gets an empty 404, and its body is not read. */
export function createReceiver(options: {
  readonly runtime: RuntimeContext;
  readonly power: Powers;
  readonly destinations: Destinations;
  hint(machine: string): void;
}): (request: Request) => Promise<Response> {
  const { destinations, hint, power, runtime } = options;
  const alert = createAlertPublisher(runtime);
  const statusOf = async (request: Request): Promise<number> => {
    const machine = request.method === "POST" ? destinations.senderOf(new URL(request.url).pathname) : undefined;
    const events = machine && power.of(machine).events;
    if (!machine || !events) return 404;
    hint(machine);
    try {
      const body = request.body ? await readAll(largestBody, request.body) : undefined;
      await alert(machine, events.parse(new TextDecoder().decode(body)));
      return 200;
    } catch (error) {
      // After 503 the BMC sends the event again.
      return error instanceof TooLongError ? 413 : 503;
    }
  };
  return async (request) => new Response(null, { status: await statusOf(request) });
}
