import { plainLine } from "../../monitoring/crashes/rules/lines.ts";
import { findTellingLine, isFatal } from "../../monitoring/crashes/rules/telling-line.ts";
import { hideArgumentValues } from "../../shared/rules/talos-health.ts";

const ofTalos = /^ *user: +\w+: \[[^\]]*\]: \[talos\] (.*)/;
const serviceEvent = /^service\[([\w.-]+)\]\(\w+\): (.*)/;
const serviceFailure = /^(Error running|Failed to |Condition failed|Health check failed)/;
/** A task that has failed, or the last report of the services that the boot waits for. */
const taskFailure = /^task \w+ \(\d+\/\d+\): (.*failed|service .* to be "up")/;

/** The line of a boot's kernel log that best explains why the boot did not finish. The line is for display only. */
export function findBootFailure(log: readonly string[]): string | undefined {
  const lines = log.map(plainLine);
  const kernel = findTellingLine(lines)?.line;
  if (kernel !== undefined && isFatal(kernel)) return kernel;
  // A reboot cancels every task that is still waiting, so these messages do not show the cause.
  const messages = lines.flatMap((line) => ofTalos.exec(line)?.[1] ?? []).filter((message) => !message.includes("context canceled"));
  const failures = new Map<string, string>();
  for (const message of messages) {
    const [, service = "", event = ""] = serviceEvent.exec(message) ?? [];
    if (event.startsWith("Health check successful")) failures.delete(service);
    else if (serviceFailure.test(event)) failures.set(service, message);
  }
  const failed = [...failures.values()];
  const crash = failed.findLast((message) => !message.includes("Health check failed"));
  const found = crash ?? failed.at(-1) ?? messages.findLast((message) => taskFailure.test(message));
  return found === undefined ? kernel : hideArgumentValues(found);
}
