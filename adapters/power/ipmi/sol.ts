import { type Clock, DeviceError, oneAtATime, UnsupportedError } from "#events";
import type { ConsoleListener, Power, SerialConsole } from "../port.ts";
import { getDeviceId } from "./commands/app.ts";
import { activateSol, deactivateSol, decodeSol, encodeSol, type SolPacket, solFlags, solHeaderLength } from "./commands/sol.ts";
import { completionText, insufficientPrivilege, isUnavailable } from "./completion.ts";
import { type Conversation, createConversation, SessionLost } from "./conversation.ts";
import type { Link } from "./link.ts";
import { payloadTypes } from "./packet.ts";
import type { Session } from "./session.ts";
import { type IpmiTimeouts, waits } from "./timing.ts";

interface SolOptions {
  readonly machine: string;
  readonly port: number;
  readonly link: Link;
  /** The privilege to try first. */
  readonly level: number;
  readonly timeouts: IpmiTimeouts;
  readonly clock: Clock;
  /** Throws if the BMC belongs to another machine. */
  checkIdentity(bmc: Conversation): Promise<void>;
}

const operation = "open the console";
const administrator = 4;
/** Completion codes of Activate Payload (IPMI 2.0 §24.1). */
const [alreadyActive, turnedOff, limitReached] = [0x80, 0x81, 0x82];

/** Serial over LAN. A console has a session of its own, so that power control does not wait for it. `close` ends the open ones. */
export function createSol(options: SolOptions): Required<Pick<Power, "openConsole" | "close">> {
  const { link, machine, timeouts } = options;
  const open = new Set<(why: string) => Promise<void>>();
  return {
    async openConsole(listener, { signal, takeOver }) {
      let { level } = options;
      for (let round = 0; round < timeouts.tries && !signal.aborted; round += 1) {
        const session = await link.ownSession(operation, level, signal);
        // The BMC may send characters before its answer arrives.
        const running = run(session, options, listener);
        open.add(running.end);
        void running.closed.then(() => open.delete(running.end));
        const size = await activate(createConversation({ ...options, operation, session, signal }), takeOver, options).catch(
          (error: Error) => error,
        );
        if (typeof size === "number") return running.start(size);
        await running.end("it could not be opened");
        if (size === "raise") level = administrator;
        else if (!(size instanceof SessionLost) && size !== signal.reason) throw size;
      }
      const hint = "Check the network to the BMC for packet loss";
      throw new DeviceError("LO_BMC_TIMEOUT", { target: machine, operation, effect: "none" }, "no answer in time", { hint });
    },
    close: async () => void (await Promise.all([...open].map((end) => end("Lightsout is stopping or reloading")))),
  };
}

/** Returns how many characters fit into a packet, or `raise` if the BMC wants an administrator. */
async function activate(
  bmc: Conversation,
  takeOver: boolean,
  { checkIdentity, machine, port, timeouts }: SolOptions,
): Promise<number | "raise"> {
  const { session, signal } = bmc;
  await checkIdentity(bmc);
  if (takeOver) await bmc.ask(deactivateSol);
  const { response, sent } = await session.request(activateSol, { waits: waits(timeouts.packetMs, timeouts.tries), signal });
  // If an answer was lost, the console may be active in this very session. Closing the session frees it.
  if (!response || (response.completion === alreadyActive && sent > 1)) throw new SessionLost();
  const { completion, data } = response;
  if (completion === alreadyActive || completion === limitReached) {
    const hint = `To disconnect the other user: lightsout console ${machine} --take-over`;
    throw bmc.fail("LO_BMC_BUSY", "none", "the console is already in use", hint);
  }
  if (completion === insufficientPrivilege && session.level < administrator) return "raise";
  if (completion === turnedOff || isUnavailable(completion)) {
    const hint = "Turn on Serial over LAN at the BMC, and for this user";
    throw new UnsupportedError(
      machine,
      "console",
      `${activateSol.name}: ${completion === turnedOff ? "turned off" : completionText(completion)}`,
      { hint },
    );
  }
  const active = completion === 0 ? activateSol.parse(data) : undefined;
  if (!active) throw bmc.fail("LO_BMC_REFUSED", "none", `${activateSol.name}: ${completionText(completion)}`);
  // Behind a forwarded port the numbers cannot be compared. Some BMCs swap the two bytes.
  if (port === 623 && active.port !== 0x026f && active.port !== 0x6f02)
    throw new UnsupportedError(machine, "console", `its BMC serves it on another port, ${active.port}`, {
      hint: "Set that port to 623 at the BMC",
    });
  return Math.max(1, Math.min(active.inbound, 255) - solHeaderLength);
}

/** Receives the console's packets in `session`. `start` is called once the console is active. `end` closes the session in any case. */
function run(session: Session, { clock, machine, timeouts }: SolOptions, listener: ConsoleListener) {
  const over = new AbortController();
  const send = (packet: Partial<SolPacket>) => session.send(payloadTypes.sol, encodeSol(packet));
  const everyTry = waits(timeouts.packetMs, timeouts.tries);
  let [wasOpened, isActive] = [false, false];
  const closed = Promise.withResolvers<void>();
  let closing: Promise<void> | undefined;
  const end = (why: string): Promise<void> => {
    if (closing) return closing;
    over.abort();
    const deactivated = isActive && session.request(deactivateSol, { waits: everyTry.slice(0, 2), signal: new AbortController().signal });
    closing = Promise.resolve(deactivated).then(() => session.close(everyTry.slice(0, 2)));
    closed.resolve(closing);
    if (wasOpened) listener.ended(why);
    return closing;
  };

  let last = { sequence: 0, length: 0 };
  let onAck: ((packet: SolPacket) => void) | undefined;
  session.listen(payloadTypes.sol, (payload) => {
    const packet = decodeSol(payload);
    if (!packet || closing) return;
    const { data, flags, sequence } = packet;
    if (sequence !== 0) {
      send({ acks: sequence, accepted: data.length });
      // A packet that is sent again may have more characters than the first time.
      const shown = sequence === last.sequence ? last.length : 0;
      last = { sequence, length: Math.max(shown, data.length) };
      if (data.length > shown) listener.output(data.subarray(shown));
    }
    onAck?.(packet);
    if (!(flags & solFlags.deactivated) || !isActive) return;
    // Deactivating it now would disconnect whoever has taken it over.
    isActive = false;
    void end("the BMC closed it, or another user took it over");
  });

  const failed = (message: string) => new DeviceError("LO_BMC_TIMEOUT", { target: machine, operation: "type", effect: "unknown" }, message);
  let sequence = 0;
  /** Sends one packet until it is acknowledged, and returns how many characters were taken. The BMC detects copies by their number. */
  const offer = async (data: Uint8Array): Promise<number> => {
    sequence = (sequence % 15) + 1;
    const acked = new AbortController();
    let taken: number | undefined;
    onAck = ({ accepted, acks, flags }) => {
      if (acks !== sequence) return;
      // Some BMCs report a count of 0 when they accept all characters.
      taken ??= accepted === 0 && !(flags & solFlags.nack) ? data.length : accepted;
      acked.abort();
    };
    for (const wait of everyTry) {
      if (closing) throw failed("the console is closed");
      send({ sequence, data });
      await clock.sleep(wait, AbortSignal.any([acked.signal, over.signal])).catch(() => undefined);
      if (taken !== undefined) return taken;
    }
    void end("the BMC does not answer");
    throw failed("the BMC does not answer");
  };
  const type = async (keys: Uint8Array, size: number) => {
    for (let at = 0, refusals = 0; at < keys.length; ) {
      const taken = await offer(keys.subarray(at, at + size));
      at += taken;
      refusals = taken === 0 ? refusals + 1 : 0;
      if (refusals >= timeouts.tries) throw failed(`the machine accepted ${at} of ${keys.length} characters; it may be off`);
      if (taken === 0) await clock.sleep(timeouts.packetMs);
    }
  };
  /** A BMC drops a session that is idle, and says nothing when it restarts. */
  const keepAlive = async () => {
    do await clock.sleep(timeouts.idleMs, over.signal);
    while ((await session.request(getDeviceId, { waits: everyTry, signal: over.signal })).response);
    // The BMC may have given the console to somebody else meanwhile.
    isActive = false;
    await end("the BMC does not answer");
  };

  const start = (size: number): SerialConsole => {
    if (closing) throw failed("the console is closed");
    [wasOpened, isActive] = [true, true];
    keepAlive().catch(() => undefined);
    const inTurn = oneAtATime();
    return {
      type: (keys) => inTurn(() => type(keys, size)),
      close: () => end("it was closed"),
    };
  };
  return { start, end, closed: closed.promise };
}
