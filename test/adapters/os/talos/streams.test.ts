import { once } from "node:events";
import { connect, constants, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { wholeOrReset } from "#adapters/os/talos/streams.ts";

test("a complete answer is read even if the machine has already closed the stream", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  // Like Talos, sends everything at once and resets the stream without an error, because it needs no more of the request.
  server.on("stream", (stream) => {
    stream.respond({ ":status": 200 }, { waitForTrailers: true });
    stream.on("wantTrailers", () => {
      stream.sendTrailers({ "grpc-status": "0" });
      stream.close(constants.NGHTTP2_NO_ERROR);
    });
    stream.end("whole");
  });
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  onTestFinished(() => session.destroy());

  const stream = session.request({ ":method": "POST", ":path": "/" });
  const ended = new Promise<void>((resolve) => {
    const look = () => (stream.closed ? resolve() : setImmediate(look));
    look();
  });
  const answer = wholeOrReset(stream);
  answer.end("question");
  await once(answer, "response");
  await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, 100))]);
  expect(Buffer.concat(await answer.toArray()).toString()).toBe("whole");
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
