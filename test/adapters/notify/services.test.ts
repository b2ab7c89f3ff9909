import { expect, onTestFinished, test } from "vitest";
import type { Chat } from "#adapters/chat/port.ts";
import { alertmanagerRig, discordRig, ntfyRig, pagerDutyRig, slackRig, telegramRig, webhookRig } from "#test/adapters/chat/rigs.ts";
import { handClock } from "#test/contracts/chat/rig.ts";
import { eventually } from "#test/eventually.ts";
import { startPeople } from "./site.ts";

const notify = { urgent: ["sam"] };
const saying = (text: string) => ({ text: expect.stringContaining(text) });

test.for(Object.entries({ ntfy: ntfyRig, telegram: telegramRig, discord: discordRig, slack: slackRig }))(
  "on %s, a person approves a recovery, and the message ends as back in service",
  async ([, start]) => {
    const rig = await start(handClock());
    const chat = await rig.open();
    const connected = Promise.withResolvers<unknown>();
    const listen: Chat["listen"] = (inbox) => {
      const stop = chat.listen?.({ ...inbox, trouble: connected.resolve }) ?? expect.unreachable();
      onTestFinished(() => stop());
      return stop;
    };
    const { inRealTime, lose, pass, store } = await startPeople({ chat: { ...chat, listen }, notify });
    await inRealTime(connected.promise);
    await lose();
    expect(await rig.seen()).toMatchObject([{ ...saying("May Lightsout power-cycle it?"), silent: false }]);
    expect(JSON.stringify(await store.kv.list("messages"))).not.toContain("s3cret");
    const replied = eventually(() => expect(rig.replies()).toEqual(["Approved: node-lost for worker-1."]));
    await inRealTime(Promise.all([rig.press("Approve"), replied]));
    await pass(15);
    expect((await rig.seen())[0]).toMatchObject({ ...saying("worker-1 is back in service.\nsam approved"), buttons: [] });
  },
);

test.for([
  ["a webhook", webhookRig, [saying("No longer needs attention")]],
  ["PagerDuty", pagerDutyRig, []],
  ["Alertmanager", alertmanagerRig, [saying("No longer needs attention")]],
] as const)("%s learns of a problem and of its end", async ([, start, atLast]) => {
  const rig = await start(handClock());
  const { attention, pass, raise } = await startPeople({ chat: await rig.open(), notify });
  await raise("fire");
  expect(await rig.seen()).toMatchObject([saying("There is fire")]);
  await attention.end("fire");
  await pass(2);
  expect(await rig.seen()).toMatchObject([...atLast]);
});
