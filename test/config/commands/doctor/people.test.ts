import { expect, test } from "vitest";
import { checkNotifications } from "#config/commands/doctor/people.ts";
import { parseConfig } from "#config/load.ts";
import { forTest, token } from "#test/contracts/chat/rig.ts";
import { startNtfy } from "#test/lab/ntfy.ts";

const links = "http: { url: https://lightsout.example }";
const sam = "people: { sam: { role: admin, ntfy: { url: @TOPIC, token: @TOKEN } } }";
const machine = "machines: { one: { address: 10.0.0.1 } }";

test.for<[string, RegExp]>([
  [machine, /^$/],
  [`trust: ask\n${machine}`, /^warning: Lightsout may act, but nobody is notified/],
  [`${sam}\n${links}\nnotify: { heartbeat: @TOPIC }`, /^$/],
  [`trust: auto\n${machine}\n${sam}\n${links}`, /^warning: Lightsout may act, but no heartbeat watches it[^\n]*$/],
  [`trust: auto\n${machine}\n${sam}\n${links}\nnotify: { heartbeat: @TOPIC }`, /^$/],
  [sam, /^warning: messages have no link/],
  [`${sam}\n${links}\nnotify: { urgent: [], normal: [sam] }`, /^warning: nobody is on this list$/],
  [`${sam.replace("admin", "viewer")}\n${links}`, /^warning: none of the recipients can approve from a notification: sam$/],
  [`people: { sam: { role: admin, pagerduty: @TOKEN } }\n${links}`, /^warning: none of the recipients can approve/],
  [`${sam.replace("@TOKEN", "@WRONG")}\n${links}`, /^failure: ntfy answered HTTP 401/],
  [`${sam.replace("@TOPIC", "@WRONG")}\n${links}`, /^failure: people.sam.ntfy is not the URL of a topic$/],
  ["people: { sam: { webhook: { url: @WRONG, secret: @TOKEN } } }", /failure: people.sam.webhook.url must be a URL/],
  ["notify: { heartbeat: @WRONG }", /^failure: notify.heartbeat must be a URL/],
])("of %j the doctor says %s, sends nothing and shows no secret", async ([yaml, said]) => {
  const ntfy = await forTest(startNtfy({ token }));
  const env = { TOPIC: `${ntfy.url}/s3cret-topic`, TOKEN: token, WRONG: "s3cret-wrong" };
  const config = parseConfig(yaml.replaceAll(/@(\w+)/g, `"\${env:$1}"`), { file: "lightsout.yaml", folder: "/nowhere", env });
  const found = await checkNotifications(config, 30_000);
  expect(found.flatMap(({ result, seen }) => (result === "ok" ? [] : `${result}: ${seen}`)).join("\n")).toMatch(said);
  expect(JSON.stringify(found)).not.toContain("s3cret");
  expect(ntfy.requests.filter(({ url }) => !url.searchParams.has("poll"))).toEqual([]);
});

test("trust that was raised by a command needs a heartbeat too", async () => {
  const config = parseConfig(machine, { file: "lightsout.yaml", folder: "/nowhere", env: {} });
  const warning = { result: "warning", seen: expect.stringContaining("no heartbeat") };
  expect(await checkNotifications(config, 30_000, true)).toContainEqual(expect.objectContaining(warning));
});
