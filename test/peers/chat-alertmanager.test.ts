// @module-tag peer

import { describe, expect, test } from "vitest";
import type { Clock } from "#events";
import { ended, forTest, handClock, openChat, question, signal } from "#test/contracts/chat/rig.ts";
import { deliveryContract } from "#test/contracts/chat/sending.ts";
import { startAlertmanager } from "./alertmanager.ts";
import { peer } from "./peer.ts";

const program = peer("prometheus-alertmanager") ?? "";

async function start(clock: Clock) {
  const server = await forTest(startAlertmanager(program));
  const alerts = async () => (await (await fetch(`${server.url}/api/v2/alerts`)).json()) as { annotations: { description: string } }[];
  const seen = async () => (await alerts()).map(({ annotations }) => ({ text: annotations.description, silent: false, buttons: [] }));
  return { server, alerts, seen, open: () => openChat("alertmanager", clock, { sam: server.url }) };
}

describe.skipIf(!program)("messages through Alertmanager", () => {
  deliveryContract(start);

  test("an alert comes back after a restart, stays one when it changes, and ends although our clock is ahead", async () => {
    const clock = handClock();
    const { alerts, open, server } = await start(clock);
    const [chat, message] = [await open(), question()];
    const reference = await chat.send("sam", message, signal);
    await server.kill().then(server.start);
    await chat.edit("sam", reference, message, signal);
    await chat.edit("sam", reference, { ...message, severity: "normal", machines: ["gpu-1", "gpu-2"] }, signal);
    const labels = { alertname: "LightsoutAttention", severity: "critical", site: "closet", person: "sam" };
    expect(await alerts()).toMatchObject([{ labels, annotations: { machines: "gpu-1, gpu-2" }, generatorURL: message.url }]);
    clock.pass(45_000);
    await chat.edit("sam", reference, ended(message), signal);
    expect(await alerts()).toEqual([]);
  });
});
