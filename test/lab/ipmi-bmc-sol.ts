import type { Clock } from "#events";
import type { Host } from "./host.ts";
import type { IpmiRequest } from "./ipmi-bmc-commands.ts";

/** The serial port of a simulated machine, as its BMC has it. */
export interface SerialPort {
  /** The machine writes. Without an open console the text is lost. */
  print(text: string): void;
  /** All that the machine has read. */
  typed(): string;
  isOpen(): boolean;
  /** All may be changed. `takes` is the most characters that it accepts of one packet, and `privilege` the least that may open it. */
  readonly settings: { enabled: boolean; takes: number; privilege: number };
}

/** The session in which a request or a packet has arrived. */
export interface SolSession {
  readonly id: number;
  readonly privilege: number;
  isAlive(): boolean;
  send(payload: Buffer): void;
}

const [nack, unavailable, deactivated] = [0x40, 0x20, 0x10];
const [packetSize, retryMs] = [64, 100];

/** Serial over LAN as a BMC serves it (IPMI 2.0 §15, §24). The machine prints when it starts, and echoes what is typed. */
export function createSolServer(host: Host, clock: Clock, port: () => number) {
  const settings = { enabled: true, takes: packetSize - 4, privilege: 2 };
  let owner: SolSession | undefined;
  let unsent = Buffer.alloc(0);
  let inFlight: { readonly sequence: number; readonly over: AbortController } | undefined;
  let sequence = 0;
  let lastAck: Buffer = Buffer.alloc(4);
  let typed = "";
  const isOpen = () => owner?.isAlive() === true;

  const release = () => {
    inFlight?.over.abort();
    [owner, inFlight, unsent, lastAck] = [undefined, undefined, Buffer.alloc(0), Buffer.alloc(4)];
  };
  /** A packet that is sent again has what the machine has printed meanwhile, too. */
  const transmit = async () => {
    if (inFlight || unsent.length === 0) return;
    sequence = (sequence % 15) + 1;
    const mine = { sequence, over: new AbortController() };
    inFlight = mine;
    while (!mine.over.signal.aborted && isOpen()) {
      owner?.send(Buffer.concat([Buffer.from([mine.sequence, 0, 0, 0]), unsent.subarray(0, packetSize - 4)]));
      await clock.sleep(retryMs, mine.over.signal).catch(() => undefined);
    }
  };
  const print = (text: string) => {
    if (!isOpen()) return;
    unsent = Buffer.concat([unsent, Buffer.from(text)]);
    void transmit();
  };
  const stage = () =>
    host.posting() ? `${host.identity.manufacturer} ${host.identity.model}: POST` : host.osUp() ? `${host.name} is up` : "";
  let shown = stage();
  const unwatch = host.onChange(() => {
    if (stage() !== shown && stage() !== "") print(`${stage()}\r\n`);
    shown = stage();
  });

  const activate = (session: SolSession): number => {
    if (session.privilege < settings.privilege) return 0xd4;
    if (!settings.enabled) return 0x81;
    if (isOpen()) return 0x80;
    release();
    owner = session;
    return 0;
  };
  const deactivate = (session: SolSession): number => {
    if (!isOpen()) return 0x80;
    if (owner?.id !== session.id) owner?.send(Buffer.from([0, 0, 0, deactivated]));
    release();
    return 0;
  };

  return {
    serial: { print, isOpen, settings, typed: () => typed } satisfies SerialPort,
    /** Answers Activate Payload and Deactivate Payload; `undefined` for any other request. */
    run({ cmd, data, netFn }: IpmiRequest, session: SolSession): { completion: number; data: Buffer } | undefined {
      if (netFn !== 0x06 || (cmd !== 0x48 && cmd !== 0x49)) return undefined;
      const completion = data.length < 6 || data[0] !== 1 || data[1] !== 1 ? 0xcc : (cmd === 0x48 ? activate : deactivate)(session);
      const active = Buffer.from([0, 0, 0, 0, packetSize, 0, packetSize, 0, port() & 0xff, port() >> 8, 0xff, 0xff]);
      return { completion, data: cmd === 0x48 && completion === 0 ? active : Buffer.alloc(0) };
    },
    receive(payload: Buffer, session: SolSession): void {
      if (owner?.id !== session.id || payload.length < 4) return;
      const [number = 0, acks, accepted] = payload;
      if (inFlight && acks === inFlight.sequence) {
        inFlight.over.abort();
        [inFlight, unsent] = [undefined, unsent.subarray(accepted)];
        void transmit();
      }
      if (number === 0) return;
      if (number === lastAck[1]) {
        session.send(lastAck);
        return;
      }
      const isOff = host.power() === "off";
      const taken = payload.subarray(4, isOff ? 4 : 4 + settings.takes);
      lastAck = Buffer.from([0, number, taken.length, (taken.length < payload.length - 4 ? nack : 0) | (isOff ? unavailable : 0)]);
      session.send(lastAck);
      typed += taken.toString();
      print(taken.toString());
    },
    close() {
      unwatch();
      release();
    },
  };
}
