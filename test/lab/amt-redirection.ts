import type { Socket } from "node:net";
import { unpacked } from "#adapters/power/amt/console.ts";
import type { Host } from "./host.ts";

/** The serial port of a simulated machine, on AMT's redirection port. The machine prints when it starts, and echoes what is typed. */
export interface AmtSerial {
  /** The machine writes. Without an open console the text is lost. */
  print(text: string): void;
  /** All that the machine has read. */
  typed(): string;
  isOpen(): boolean;
}

/** The logins that the redirection port accepts. */
export interface RedirectionLogin {
  readonly realm: string;
  readonly user: string;
  readonly password: string;
  /** The response that the password gives. */
  expected(given: Readonly<Record<string, string | undefined>>, method: string, uri: string): string;
}

/** The length of the client's message that begins here, as far as it has arrived. */
function lengthOf(bytes: Buffer): number {
  if (bytes[0] === 0x13) return bytes.length < 9 ? 9 : 9 + bytes.readUInt32LE(5);
  if (bytes[0] === 0x28) return bytes.length < 10 ? 10 : 10 + bytes.readUInt16LE(8);
  return { 18: 4, 32: 24, 39: 14 }[bytes[0] ?? 0] ?? 8;
}

const zeros = (count: number) => Array<number>(count).fill(0);

/** Serves one session at a time, as AMT does. It accepts digest, and the plain login that older firmware and `amtterm` know. */
export function createRedirection(host: Host, login: RedirectionLogin): AmtSerial & { serve(socket: Socket): void; stop(): void } {
  let owner: Socket | undefined;
  let typed = "";
  let posting = host.posting();
  const print = (text: string | Buffer) => {
    const bytes = Buffer.from(text);
    owner?.write(Buffer.from([0x2a, ...zeros(7), bytes.length & 0xff, bytes.length >> 8, ...bytes]));
  };
  const stop = host.onChange(() => {
    if (host.posting() && !posting) print(`${host.identity.manufacturer} ${host.identity.model}\r\n`);
    posting = host.posting();
  });

  const serve = (socket: Socket) => {
    const nonce = `nonce-${socket.remotePort}`;
    let loggedIn = false;
    let rest = Buffer.alloc(0);
    const reply = (...bytes: number[]) => socket.write(Buffer.from(bytes));
    const logIn = (type: number, body: Buffer) => {
      const answer = (status: number, data: readonly number[] = []) => reply(0x14, status, 0, 0, type, data.length, 0, 0, 0, ...data);
      if (type === 0) return answer(0, [1, 4]);
      const [user, second, given, uri = "", cnonce, nc, response] = unpacked(body);
      if (type === 4 && !response)
        return answer(
          1,
          [login.realm, nonce, "auth"].flatMap((text) => [text.length, ...Buffer.from(text)]),
        );
      const knows =
        type === 1 ? second === login.password : given === nonce && response === login.expected({ nonce, nc, cnonce }, "POST", uri);
      loggedIn = user === login.user && knows;
      return answer(loggedIn ? 0 : 1);
    };
    const handle = (message: Buffer) => {
      const [type] = message;
      if (type === 0x10) return owner ? reply(0x11, 2, 0, 0) : reply(0x11, 0, 0, 0, 1, ...zeros(8));
      if (type === 0x13) return logIn(message.readUInt8(4), message.subarray(9));
      if (type === 0x12 || !loggedIn) return leave();
      if (type === 0x20) {
        owner = socket;
        return reply(0x21, ...zeros(22));
      }
      if (type === 0x22) return reply(0x23, ...zeros(7));
      if (type === 0x27) return reply(0x29, ...zeros(9));
      if (type !== 0x28) return;
      typed += message.toString("utf8", 10);
      return print(message.subarray(10));
    };
    const leave = () => {
      if (owner === socket) owner = undefined;
      socket.end();
    };
    socket.on("close", leave).on("data", (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk]);
      for (let length = lengthOf(rest); rest.length >= length; length = lengthOf(rest)) {
        handle(rest.subarray(0, length));
        rest = rest.subarray(length);
      }
    });
  };
  return { print, typed: () => typed, isOpen: () => owner !== undefined, serve, stop };
}
