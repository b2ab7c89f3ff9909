import type { Socket } from "node:net";
import { DeviceError, type DeviceErrorCode, explain, UnsupportedError } from "#events";
import { hostOf } from "../../url-host.ts";
import { createDigest, digestParameters } from "../digest.ts";
import type { HttpDevice } from "../http.ts";
import type { ConsoleListener, SerialConsole } from "../port.ts";
import { createConnector } from "../tls.ts";
import { get } from "./classes.ts";
import type { Reader } from "./link.ts";
import { text } from "./xml.ts";

// Serial over LAN on AMT's redirection port. Intel publishes no specification; the messages are those of its own console
// (device-management-toolkit/ui-toolkit, AMTRedirector.ts) and of amtterm (redir.h). Numbers are little-endian.

const sent = { start: 0x10, end: 0x12, login: 0x13, open: 0x20, control: 0x27, keys: 0x28, keepAlive: 0x2b };
const received = { start: 0x11, login: 0x14, open: 0x21, closed: 0x23, ping: 0x25, control: 0x29, output: 0x2a };
const uri = "/RedirectionService";
const digestLogin = 4;
const busy = 2;
/** Send buffer, send timeout, overflow timeout, receive timeout, flush timeout and heartbeat: the values of Intel's console. */
const settings = [10_000, 100, 0, 10_000, 100, 0];
/** In real milliseconds. AMT ends a session that is silent for its receive timeout, so a crash leaves none open. */
const keepAliveMs = 2000;
const maxKeys = 1000;

/** For each message of AMT: its fixed bytes, and how many follow. */
const lengths: Readonly<Record<number, readonly [fixed: number, more?: (head: Buffer) => number]>> = {
  [received.start]: [13, (head) => head.readUInt8(12)],
  [received.login]: [9, (head) => head.readUInt32LE(5)],
  [received.open]: [23],
  [received.closed]: [8],
  [received.ping]: [8],
  [received.control]: [10],
  [received.output]: [10, (head) => head.readUInt16LE(8)],
  [sent.keepAlive]: [8],
};

/** Splits what AMT sends into messages. Throws for a message of an unknown type. */
export async function* messagesIn(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, undefined> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 4) {
      const type = rest.readUInt8(0);
      // A refusal to start has only its status.
      const [fixed, more] = type === received.start && rest[1] !== 0 ? [4] : (lengths[type] ?? []);
      if (fixed === undefined) throw new Error(`AMT sent the unknown message ${type}`);
      if (rest.length < fixed) break;
      const length = fixed + (more?.(rest) ?? 0);
      if (length > 0x1_0010) throw new Error(`AMT announced a message of ${length} bytes`);
      if (rest.length < length) break;
      yield rest.subarray(0, length);
      rest = rest.subarray(length);
    }
  }
}

/** Texts, each after its length in one byte. */
const packed = (...texts: readonly string[]) =>
  Buffer.concat(texts.flatMap((one) => [Buffer.of(Buffer.byteLength(one)), Buffer.from(one)]));

export function unpacked(bytes: Buffer): string[] {
  const texts: string[] = [];
  for (let at = 0; at < bytes.length; at += 1 + bytes.readUInt8(at))
    texts.push(bytes.toString("utf8", at + 1, at + 1 + bytes.readUInt8(at)));
  return texts;
}

/** A message with its type, four bytes of length or sequence, and a body. */
function message(head: readonly number[], number: number, body: Uint8Array = Buffer.alloc(0)): Buffer {
  const bytes = Buffer.concat([Buffer.from(head), Buffer.alloc(4), body]);
  bytes.writeUInt32LE(number, head.length);
  return bytes;
}

const shorts = (...values: readonly number[]) => Buffer.from(values.flatMap((value) => [value & 0xff, value >> 8]));

/** Refuses an AMT whose serial console is turned off. EnabledState 32770 is serial alone, 32771 is serial and storage. */
export async function requireConsole(reader: Reader): Promise<void> {
  const service = await get(reader, "AMT_RedirectionService");
  if (["32770", "32771"].includes(text(service, "EnabledState") ?? "") && text(service, "ListenerEnabled") !== "false") return;
  throw new UnsupportedError(reader.machine, "console", "Serial over LAN or the redirection port is turned off in AMT", {
    hint: "Turn both on: SOL in MEBx, and the redirection listener with an AMT console such as MeshCommander",
  });
}

/** An open console. `end` closes it, and tells its listener why. */
export interface AmtConsole extends SerialConsole {
  end(why: string): Promise<void>;
}

/** Opens the console. The redirection port is two above that of WS-Management, and shows the same certificate. */
export async function openConsole(options: HttpDevice, listener: ConsoleListener, signal: AbortSignal): Promise<AmtConsole> {
  const { address, machine, tls } = options;
  const { host, port } = new URL(`amt://${address}`);
  const target = {
    hostname: hostOf(`amt://${address}`),
    host,
    port: String(Number(port) + 2),
    protocol: "plain" in tls ? "http:" : "https:",
  };
  let socket: Socket | undefined;
  const abort = () => socket?.destroy(new Error("no answer in time"));
  signal.addEventListener("abort", abort);
  try {
    socket = await new Promise<Socket>((resolve, reject) =>
      createConnector({ machine, tls, connectMs: 10_000 })(target, (error, opened) => (opened ? resolve(opened) : reject(error))),
    );
    signal.throwIfAborted();
    const messages = messagesIn(socket);
    await logIn(options, socket, messages);
    return run(socket, messages, listener);
  } catch (cause) {
    socket?.destroy();
    if (cause instanceof DeviceError) throw cause;
    throw failure(machine, "LO_BMC_UNREACHABLE", explain(cause), `Check that port ${target.port} of AMT can be reached`);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

const failure = (target: string, code: DeviceErrorCode, why: string, hint: string) =>
  new DeviceError(code, { target, operation: "open the console", effect: "none" }, why, { hint });

async function logIn(options: HttpDevice, socket: Socket, messages: AsyncGenerator<Buffer, undefined>): Promise<void> {
  const { machine, user } = options;
  const ask = async (request: Buffer, expected: number) => {
    socket.write(request);
    const { value } = await messages.next();
    if (value?.[0] !== expected)
      throw new Error(value ? `AMT sent message ${value[0]} instead of ${expected}` : "AMT closed the connection");
    return { status: value.readUInt8(1), body: value.subarray(9) };
  };
  const login = (type: number, body: Buffer) => ask(message([sent.login, 0, 0, 0, type], body.length, body), received.login);
  const refused = (what: string) =>
    failure(
      machine,
      "LO_BMC_REFUSED",
      `AMT refused ${what}`,
      "Use AMT's admin account, and run lightsout doctor: AMT may require user consent",
    );

  const { status } = await ask(Buffer.from([sent.start, 0, 0, 0, ...Buffer.from("SOL ")]), received.start);
  if (status === busy)
    throw failure(
      machine,
      "LO_BMC_BUSY",
      "the console is already in use",
      "Ask the other user to close it. --take-over works only for a console that this instance opened",
    );
  if (status !== 0) throw refused(`the session (status ${status})`);
  // The other kinds of login send the password itself, or have no nonce of ours.
  if (!(await login(0, Buffer.alloc(0))).body.includes(digestLogin)) throw refused("a digest login");
  const [realm = "", nonce = ""] = unpacked((await login(digestLogin, packed(user, "", "", uri, "", "", "", ""))).body);
  const digest = createDigest(options);
  digest.learn(`Digest realm=${JSON.stringify(realm)}, nonce=${JSON.stringify(nonce)}, qop="auth"`);
  const answer = digestParameters(digest.authorization("POST", uri) ?? "");
  const fields = ["username", "realm", "nonce", "uri", "cnonce", "nc", "response", "qop"].map((name) => answer.get(name) ?? "");
  if ((await login(digestLogin, packed(...fields))).status !== 0) throw refused("the login");
  if ((await ask(message([sent.open, 0, 0, 0], 1, shorts(...settings, 0, 0)), received.open)).status !== 0) throw refused("the console");
}

function run(socket: Socket, messages: AsyncGenerator<Buffer, undefined>, listener: ConsoleListener): AmtConsole {
  let sequence = 1;
  let reason: string | undefined;
  const send = (type: number, body?: Uint8Array) => {
    sequence += 1;
    return new Promise<Error | null | undefined>((written) => socket.write(message([type, 0, 0, 0], sequence, body), written));
  };
  // Sets the modem control lines, which tell the machine that a terminal is connected.
  void send(sent.control, Buffer.of(0, 0, 0x1b, 0, 0, 0));
  const keepAlive = setInterval(() => void send(sent.keepAlive), keepAliveMs);
  const read = async () => {
    for await (const one of messages) {
      if (one[0] === received.closed) break;
      if (one[0] === received.output) listener.output(one.subarray(10));
    }
    return "AMT has closed it";
  };
  const over = read()
    .catch(explain)
    .then((why) => {
      clearInterval(keepAlive);
      socket.destroy();
      listener.ended(reason ?? why);
    });
  const end = async (why: string) => {
    reason ??= why;
    // AMT closes the connection when it has ended the session.
    if (socket.writable) socket.end(Buffer.of(sent.end, 0, 0, 0));
    const late = setTimeout(() => socket.destroy(), keepAliveMs);
    await over.finally(() => clearTimeout(late));
  };
  return {
    blocksCut: true,
    end,
    close: () => end("it was closed"),
    async type(keys) {
      const writes = [];
      for (let at = 0; at < keys.length; at += maxKeys) {
        const part = keys.subarray(at, at + maxKeys);
        writes.push(send(sent.keys, Buffer.concat([shorts(part.length), part])));
      }
      const error = (await Promise.all(writes)).find(Boolean);
      if (error) throw error;
    },
  };
}
