import { expect, onTestFinished, test } from "vitest";
import { recipientsOf } from "#adapters/notify/audience.ts";
import type { NotifierContext } from "#adapters/notify/context.ts";
import { createTestMessages } from "#adapters/notify/test-messages.ts";
import { createHeartbeat, startWatchdog } from "#adapters/notify/watchdog.ts";
import { Secret } from "#adapters/values.ts";
import { parseConfig } from "#config/load.ts";
import { openChats } from "#config/wire/people.ts";
import { createMemoryStore } from "#events";
import { createLocalProblems } from "#events/problems/local-problems.ts";
import { createFakeTime } from "#events/testing/mod.ts";
import { createRig } from "#test/adapters/cli/rig.ts";
import { createFakeOperator } from "#test/adapters/http/operator.ts";
import { startNtfy } from "#test/lab/ntfy.ts";
import { startWebService } from "#test/lab/web-service.ts";
import { createPhones } from "#test/simulate/phones.ts";

const topic = "a-long-and-secret-topic-of-sam";
const parse = (yaml: string, url = "https://ntfy.example") =>
  parseConfig(yaml.replaceAll(/@(\w+)/g, `"\${env:$1}"`), {
    ...{ file: "lightsout.yaml", folder: "/nowhere" },
    env: { SAM: `${url}/${topic}`, KIM: `http://127.0.0.1:2/${topic}` },
  });

test.for([
  ["people: { sam: { ntfy: @SAM } }\nnotify: { urgent: [samm] }", "Did you mean sam?"],
  ["people: { sam: { role: admin } }\nnotify: { news: [sam] }", "sam has no address"],
  ["people: { sam: { ntfy: @SAM }, kim: { ntfy: @SAM } }", "sam has the same address"],
  ["people: { kim: { telegram: 4815 } }", "notify.telegram is missing"],
])("%j is refused: %s", ([yaml = "", why]) => {
  expect(() => parse(yaml)).toThrow(why);
});

test("lightsout notify test tells which address works, and shows no topic", async () => {
  const ntfy = await startNtfy();
  onTestFinished(ntfy.close);
  const chats = await openChats(parse("people: { sam: { ntfy: @SAM }, kim: { ntfy: @KIM } }", ntfy.url));
  const { run } = await createRig({ real: { ...createFakeOperator(), testMessages: createTestMessages("home", chats) } });
  const all = await run("notify", "test");
  expect(all).toMatchObject({ exit: 1, out: expect.stringMatching(/sam +ntfy +sent\nkim +ntfy +(?!sent)/) });
  expect(all.out).not.toContain(topic);
  expect(await run("notify", "test", "sam", "--urgent")).toMatchObject({ exit: 0 });
  expect(ntfy.notifications(topic)).toMatchObject([{ priority: 3 }, { priority: 5, actions: [{ label: "Test this button" }] }]);
  expect((await run("notify", "test", "tom")).err).toContain("sam on ntfy");
});

test("the heartbeat calls its URL as written, and its errors leave out the secret", async () => {
  const kuma = await startWebService(({ url }) => [url.pathname + url.search === "/api/push/right?status=up" ? 200 : 404, {}]);
  onTestFinished(kuma.close);
  const beat = (path: string) => createHeartbeat(new Secret(kuma.url + path))(AbortSignal.timeout(30_000));
  await beat("/api/push/right?status=up");
  await expect(beat("/api/push/wrong")).rejects.toThrow(/^127.0.0.1:\d+ responds with status 404$/);
});

test("the heartbeat stops while the store is away or nobody can be reached", async () => {
  const clock = createFakeTime().clock();
  let [beats, unreachable] = [0, false];
  const heartbeat = async () => void beats++;
  const site = {
    runtime: { clock, localProblems: createLocalProblems(clock), store: createMemoryStore({ clock }), worker: () => "one" },
    operator: {},
    policy: { urgent: ["sam"] },
    heartbeat,
  } as unknown as NotifierContext;
  const recipients = recipientsOf([createPhones(clock, { kind: "chat", people: ["sam"] }).chat]);
  onTestFinished(
    startWatchdog(site, { ...site, recipients, isUnreachable: () => unreachable }, { updatedAt: clock.mono() }, () => undefined),
  );
  const counts: number[] = [];
  for (unreachable of [false, true, false, false]) {
    await clock.sleep(100_000);
    counts.push(beats);
  }
  expect(counts).toEqual([3, 3, 5, 5]);
});
