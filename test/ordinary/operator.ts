// An obedient operator, who sees only the phone. No other file of the tables depends on the wording of messages.
import type { Message } from "#adapters/chat/port.ts";
import type { Hardware } from "./hardware.ts";
import { minutes, type OrdinaryRig, onCall } from "./rig.ts";

const answersAfterMs = 5 * minutes;
const onlyReads = /^lightsout (why|show|doctor|status|attention|help|runs|console|report|machines)\b/;

const adviceOf = ({ buttons, lines }: Message) => ({
  approval: buttons.find(({ does }) => does === "approve" || does === "cold-start"),
  manual: lines.find((line) => line.startsWith("Manual step: ")),
  commands: lines.filter((line) => line.startsWith("lightsout ")),
});

/** Follows each piece of advice once. Returns the growing list of actions, in which looking does not count. */
export function startOperator({ box, clock, note, phones, type }: OrdinaryRig, hardware: Hardware): readonly string[] {
  const actions: string[] = [];
  const act = async (what: string, work: () => unknown) => {
    actions.push(what);
    note(`operator: ${what}`);
    await work();
  };
  /** Starts the machine, and watches its boot. A button that does nothing costs no action. */
  const startMachine = async (what: string) => {
    box.press("off");
    hardware.setCord(true);
    box.press("on", 1000);
    await clock.sleep(2000);
    if (box.power() === "on") await act(what, () => clock.sleep(box.host.bootMs + 10_000));
  };
  const doManually = async (step: string) => {
    if (/: unplug/i.test(step)) await act("unplugs it", () => hardware.setCord(false));
    else if (/power it off manually/.test(step)) {
      if (hardware.isHung()) await act("switches it off", () => box.press("off"));
    } else if (/console|: power.cycle|power it on/i.test(step)) {
      if (box.power() === "off") await startMachine("switches it on");
      else if (hardware.isHung()) await startMachine("resets it");
    }
  };
  /** The operator attests nothing untrue, and releases no machine that is still broken. */
  const applies = (command: string, manual?: string): boolean => {
    if (/ attest \S+ off/.test(command)) return box.power() === "off";
    if (/ release /.test(command)) return !manual || box.isReady();
    return !(/ recover /.test(command) && box.isReady());
  };
  const withTrueOutcome = (command: string, manual = ""): string =>
    manual.includes(`"Power ${box.power()}`) ? command : command.replace(/ happened$/, " did-not-happen");
  const follow = async (message: Message) => {
    const { approval, commands, manual } = adviceOf(message);
    await doManually(manual ?? (approval ? message.text : ""));
    if (/Is it on now/.test(message.text) && box.power() === "off") return;
    if (approval) return act(approval.label, () => phones.press(onCall, message, approval.label));
    const truthful = commands.filter((command) => applies(command, manual)).map((command) => withTrueOutcome(command, manual));
    for (const command of truthful) await (onlyReads.test(command) ? type(command) : act(command, () => type(command)));
  };

  const followed = new Set<string>();
  const keyOf = (message: Message) => JSON.stringify([message.id, adviceOf(message)]);
  const next = () => phones.of(onCall).findLast((one) => !one.over && one.severity !== "news" && !followed.has(keyOf(one)));
  const watchPhone = async () => {
    for (;;) {
      while (!next()) await clock.sleep(10_000);
      await clock.sleep(answersAfterMs);
      for (let message = next(); message; message = next()) {
        followed.add(keyOf(message));
        await follow(message);
        // The operator looks at the phone again a minute after each answer.
        await clock.sleep(minutes);
      }
    }
  };
  void watchPhone();
  return actions;
}
