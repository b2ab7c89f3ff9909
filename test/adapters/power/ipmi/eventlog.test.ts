import { expect, test } from "vitest";
import { getSelEntry, type SelRecord } from "#adapters/power/ipmi/commands/sel.ts";
import type { Conversation } from "#adapters/power/ipmi/conversation.ts";
import { readNewest } from "#adapters/power/ipmi/eventlog.ts";
import { DeviceError, type DeviceErrorCode, type Effect } from "#events";

/** A conversation with a BMC whose log has this record under every id. */
const talkWith = (recordOf: (id: number) => Pick<SelRecord, "id" | "next">) =>
  ({
    need: async () => ({ entries: 65_535, overflow: false }),
    ask: async ({ cmd, data }: { cmd: number; data: Buffer }) => {
      expect(cmd).toBe(getSelEntry(0).cmd);
      return { ok: true, value: { ...recordOf(data.readUInt16LE(2)), bytes: Buffer.alloc(16) } };
    },
    fail: (code: DeviceErrorCode, effect: Effect, message: string, hint?: string) =>
      new DeviceError(code, { target: "m1", operation: "read event log", effect }, message, hint === undefined ? {} : { hint }),
  }) as unknown as Conversation;

test.each([
  ["returns to the same record", () => ({ id: 7, next: 7 }), "record 7 appears again after 2 records"],
  ["never ends", (id: number) => ({ id: 7, next: (id + 1) % 65_534 }), "it exceeds the limit of 4096 records"],
])("a log that %s causes an error with what was read", async (_, recordOf, why) => {
  await expect(readNewest(talkWith(recordOf), 8)).rejects.toMatchObject({
    code: "LO_BMC_PROTOCOL",
    effect: "none",
    message: `m1: read event log: its event log cannot be read to the end: ${why}`,
  });
});
