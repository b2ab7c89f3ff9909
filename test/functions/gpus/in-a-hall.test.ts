import { expect, test } from "vitest";
import { minutes } from "#test/bench/hall/rig.ts";
import { inHall, passingFault } from "#test/bench/hall/small.ts";

test(
  "a card that keeps failing gets each restart once, and its pod runs elsewhere when it goes out of service",
  inHall(1, async (hall) => {
    const box = hall.box(1);
    for (const _ of [1, 2]) expect(await passingFault(hall, box, 48)).toBe(true);
    box.gpus.fail({ xid: 48, curedBy: "reboot" });
    await hall.clock.sleep(3 * minutes);
    expect([hall.runs(box), box.did.reboot, box.did.off]).toEqual([true, 1, 1]);
  }),
);

test(
  "a pod that crashes long after its GPU went out of service, and must stay, rings once with its own headline and advice",
  inHall(1, async ({ box, clock, rings }) => {
    box(1).gpus.fail({ xid: 54, curedBy: "never" });
    await clock.sleep(20 * minutes);
    box(1).pods.push({ name: "tune-0", owner: "StatefulSet/tune", risk: "gpu", notReady: true, blockedBy: "tune" });
    await clock.sleep(20 * minutes);
    const texts = rings.map(({ text }) => text);
    expect(texts.filter((text) => text.includes("tune-0 (a PodDisruptionBudget"))).toHaveLength(1);
    expect(rings.at(-1)).toMatchObject({ lead: expect.stringContaining("tune-0"), advice: expect.stringContaining("describe pod") });
  }),
);

test(
  "the one message about a faulty GPU of a held machine names the crashed pod and the hold",
  inHall(1, async ({ box, clock, rings, type }) => {
    await type("lightsout hold g001 --for 1d --reason benchmark");
    box(1).gpus.fail();
    await clock.sleep(15 * minutes);
    expect(rings.map(({ text }) => text)).toEqual([expect.stringContaining("default/work-g001 (g001: held by")]);
  }),
);
