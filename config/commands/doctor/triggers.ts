import { byName, eventsOf, listed } from "#events";
import { withSiteFunctions } from "../../isolation/loader.ts";
import type { Config } from "../../schema/schema.ts";
import { remoteEventProblems } from "../../schema/triggers.ts";
import { openSilences, triggerProblems } from "../../wire/triggers.ts";
import { broken, type DoctorFinding, failure, ok, warning } from "./check.ts";

/** Checks the rules for alerts and the senders of webhooks, and that Alertmanager lists its silences. It creates none. */
export async function checkTriggers(config: Config, signal: AbortSignal): Promise<readonly DoctorFinding[]> {
  if (!config.alertmanager && !config.webhooks) return [];
  const found = await withSiteFunctions(config, async (functions) => {
    const events = [...byName(eventsOf(functions)).values()];
    return [...triggerProblems(config, events), ...(await remoteEventProblems(config, events))];
  });
  const problems = found.map(({ fix, message, path }) => failure(path.join("."), message, fix));
  return [
    ...(problems.length > 0 ? problems : judgeReceivers(config)),
    ...judgeAddresses(config),
    ...(await checkSilences(config, signal)),
  ];
}

function* judgeReceivers({ alertmanager, http, webhooks = {} }: Config): Iterable<DoctorFinding> {
  for (const [name, { events }] of Object.entries(webhooks)) yield ok(name, `may send ${listed(events)} to /v1/webhooks/${name}`);
  const rules = Object.keys(alertmanager?.alerts ?? {});
  if (rules.length === 0) return;
  yield http.tokens.some(({ role }) => role === "operator")
    ? ok("rules", `/v1/alerts accepts ${listed(rules)}`)
    : warning("rules", "no token has the role operator, which a sender of alerts needs", "Create one with `lightsout token`");
}

function judgeAddresses({ alertmanager, machines }: Config): DoctorFinding[] {
  const without = machines.filter(({ address }) => address === undefined).map(({ name }) => name);
  if (!alertmanager?.machineLabels.includes("instance") || without.length === 0) return [];
  return [
    warning(
      "labels",
      `alerts with an IP address in the instance label cannot be matched to ${listed(without)}`,
      "Set address for each machine",
    ),
  ];
}

async function checkSilences(config: Config, signal: AbortSignal): Promise<DoctorFinding[]> {
  const silences = openSilences(config, config.site);
  if (!silences) return [];
  try {
    return [ok("silences", `${config.alertmanager?.url} responds; silences for this site: ${(await silences.list(signal)).length}`)];
  } catch (error) {
    return [broken("silences", error)];
  } finally {
    await silences.close();
  }
}
