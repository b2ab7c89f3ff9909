import { expect, test } from "vitest";
import { defaultTimeouts } from "#adapters/power/ipmi/timing.ts";
import { steadyClock } from "#events/testing/mod.ts";
import { isOpenRequest } from "./relay.ts";
import { controls, rigsPerTest } from "./rig.ts";

const makeRig = rigsPerTest();

test("a BMC that takes 6 s for every answer is forced off, and its next login needs one try", async () => {
  const clock = steadyClock(20);
  let logins = 0;
  const pass = (datagram: Buffer) => {
    if (isOpenRequest(datagram)) logins += 1;
    return [datagram];
  };
  const rig = await makeRig({ clock, pass, delay: () => clock.sleep(6000), power: { timeouts: defaultTimeouts } });
  expect(await rig.power.off(rig.permit("force-off"), "hard")).toMatchObject({ did: "sent" });
  logins = 0;
  expect([(await rig.power.state()).state, logins, controls(rig)]).toEqual(["off", 1, 1]);
});
