import { isAddressed, recipientsOf } from "./audience.ts";
import type { NotifierContext } from "./context.ts";
import { readReply } from "./function-commands.ts";
import { contentOf, noticeWindowMs } from "./notices.ts";
import { isWithin, type Matters, type Notification } from "./notification.ts";

/** How long the delivery of a notice is retried. */
const retryMs = 24 * 3_600_000;
/** How long the reply to a command waits for the end of its run. */
const replyMs = 30 * 24 * 3_600_000;

/** Completes a reply whose run has ended, and deletes a notice that is delivered or too old. */
export async function updateNotice(matter: Notification, context: NotifierContext, change: Matters["change"]): Promise<void> {
  const { clock, log } = context.runtime;
  const { id, notice, sent, state, stateSince } = matter;
  if (!notice) return;
  const now = clock.now();
  if (state === "working" && notice.run !== undefined && isWithin(replyMs, stateSince, now)) {
    const reply = await readReply(notice.run, context);
    if (reply !== undefined)
      await change(id, (stored) => ({ ...stored, ...contentOf(`${matter.text}: ${reply}`), state: "open", stateSince: now }));
    return;
  }
  const recipients = recipientsOf(context.chats).filter((to) => isAddressed(matter, to, context.policy));
  const isDelivered = recipients.every(({ name }) => name in sent);
  if (isWithin(isDelivered ? noticeWindowMs : retryMs, stateSince, now)) return;
  if (!isDelivered) log.note("warn", `a message of ${notice.from} could not be delivered for a day, and is dropped`);
  if (recipients.length === 0) log.note("warn", `a message of ${notice.from} reached nobody: pagers get only urgent messages`);
  await change(id, () => null);
}
