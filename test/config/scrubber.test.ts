import { expect, test } from "vitest";
import { hidden } from "#adapters/machineconfig/arguments.ts";
import { createScrubber } from "#config/scrubber.ts";

function scrubbed(secret: string, text: string): string {
  const scrubber = createScrubber();
  scrubber.addText(secret);
  return scrubber.scrub(text);
}

// With quadratic work, each of these takes minutes, or overflows the stack.
test.for(["y", "QUJD", "ab ", "a=", "a: ", "é\n"])("an event's largest text of only %j is hidden as one", (unit) => {
  const text = `${unit.repeat(256_000 / unit.length)}.`;
  expect(scrubbed(text, `reason (${text})`)).toBe(`reason (${hidden})`);
});

test.for(["://", "/redfish/"])("a megabyte of %s has no secret", (unit) => {
  const text = unit.repeat(1_000_000 / unit.length);
  expect(scrubbed("another text", text).length).toBeLessThanOrEqual(text.length);
});

test("a long secret is hidden in every spelling, and when a message has cut it", () => {
  const secret = Array.from({ length: 40 }, (_, index) => `wörd "${index}"`).join(" ");
  const bytes = Buffer.from(secret);
  const spellings = [
    secret,
    JSON.stringify(secret).slice(1, -1),
    encodeURIComponent(secret),
    bytes.toString("base64"),
    bytes.toString("hex"),
  ];
  for (const spelling of [...spellings, secret.slice(0, 96)]) expect(scrubbed(secret, `(${spelling})`)).toBe(`(${hidden})`);
});

test("credentials and sessions in URLs are hidden", () => {
  const text = "nats://a:b@c@host /redfish/v1/SessionService/Sessions/7 /redfish/v1?$x=1 /redfish/v1/Systems";
  const expected = `nats://${hidden}@host /redfish/v1/SessionService/Sessions/${hidden} /redfish/v1?${hidden} /redfish/v1/Systems`;
  expect(scrubbed("another text", text)).toBe(expected);
});
