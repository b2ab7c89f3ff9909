import { expect, test } from "vitest";
import { explain, TerminalError } from "#events";

test.each(["The BMC is busy", "The BMC is busy."])("one period separates %j from its hint", (message) => {
  expect(explain(new TerminalError(message, { hint: "Try again later" }))).toBe("The BMC is busy. Try again later");
});
