import { once } from "node:events";
import { connect, constants, createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { finished } from "node:stream/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { wholeOrReset } from "#adapters/os/talos/client.ts";
import { until } from "./rig.ts";

/** A call whose answer has begun. `finish` sends the rest, and resets the stream without an error if the request is still open, as Go does. */
async function call() {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => session.destroy());
  const answer = wholeOrReset(session.request({ ":method": "POST", ":path": "/" }));
  const [stream] = (await once(server, "stream")) as [ServerHttp2Stream];
  stream.respond();
  stream.write("wh");
  const finish = async () => {
    stream.end("ole", () => stream.close());
    await until(() => expect(Reflect.get(Object.getPrototypeOf(answer), "closed", answer)).toBe(true));
  };
  return { answer, finish, session, stream };
}

test("a complete answer is read although the machine has closed the stream before the client began to read", async () => {
  const { answer, finish } = await call();
  answer.end("question");
  await finish();
  // Node's readers learn from `finished` whether a stream was cut off.
  const [, read] = await Promise.all([finished(answer), nextTurn().then(() => text(answer))]);
  expect(read).toBe("whole");
});

test("a complete answer is read although the machine has closed the stream before the client ended its request", async () => {
  const { answer, finish } = await call();
  answer.write("question");
  let read = "";
  for await (const chunk of answer) {
    if (read === "") await finish();
    read += chunk;
  }
  expect(read).toBe("whole");
});

test.each([
  ["nothing is written", (_) => undefined],
  ["its first part has left", (request) => new Promise((left) => request.write("12345", left))],
  ["a write has not left", (request) => void request.write("12345")],
  ["flow control holds a write back", (request) => nextTurn(request.write(Buffer.alloc(1_000_000)))],
])("a request that is cancelled while %s is reset and never ended, and its connection goes on", async (_, send) => {
  const { answer, session, stream } = await call();
  const seen = { ended: false };
  stream.on("error", () => undefined);
  stream.on("end", () => Object.assign(seen, { ended: !stream.aborted }));
  answer.on("error", () => undefined);
  await send(answer);
  answer.close(constants.NGHTTP2_CANCEL);
  stream.resume();
  await until(() => expect(stream.closed).toBe(true));
  expect(seen.ended).toBe(false);
  expect(await new Promise((answered) => session.ping(answered))).toBeNull();
});

test("a call leaves nothing in memory after its answer was read", async () => {
  const server = createServer((_, response) => void response.end("whole")).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => session.destroy());
  for (const lateMs of [0, 50]) {
    const answer = wholeOrReset(session.request({ ":path": "/" }));
    // Node frees a stream only when it is destroyed.
    const destroyed = once(answer, "close");
    await once(answer, "response");
    await new Promise((resolve) => setTimeout(resolve, lateMs));
    expect(await text(answer)).toBe("whole");
    await destroyed;
  }
});
