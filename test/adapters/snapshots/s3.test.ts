import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { createS3Snapshots } from "#adapters/snapshots/s3.ts";
import { systemClock } from "#events";

/** These tests need servers that fail, which a real server cannot be made to do. The contract runs on a third-party server. */
async function against(answer: RequestListener, idleMs = 60_000) {
  const server = createServer(answer).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return createS3Snapshots({
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    bucket: "etcd",
    region: "garage",
    accessKey: "access",
    secretKey: "the-secret-key",
    keep: { last: 1, daily: 0, weekly: 0 },
    clock: systemClock,
    idleMs,
  });
}

/** Only for tests that expect the timeout, because a busy host can take longer for any answer. */
const shortMs = 200;

const failure = (message: RegExp) => ({ code: "LO_SNAPSHOT", effect: "none", message: expect.stringMatching(message) });

test("does not wait for a silent server", async () => {
  const snapshots = await against(() => undefined, shortMs);
  await expect(snapshots.list()).rejects.toMatchObject(failure(/cannot list at http/));
});

test("does not wait for a server that falls silent in the middle of a snapshot", async () => {
  const snapshots = await against((request, response) => {
    if (request.url?.includes(".sha256")) response.end(`${"0".repeat(64)}  lab-1.db\n`);
    else response.writeHead(200, { "content-length": "100000" }).write(Buffer.alloc(1000));
  }, shortMs);
  const read = async () => {
    for await (const chunk of snapshots.read("lab-1.db")) expect(chunk.length).toBeGreaterThan(0);
  };
  await expect(read()).rejects.toMatchObject(failure(/cannot read lab-1.db/));
});

test.each(["<html>welcome</html>", "", "<?xml version='1.0'?><ListAllMyBucketsResult/>"])(
  "refuses %j as the list of a bucket",
  async (body) => {
    const snapshots = await against((_, response) => response.end(body));
    const error = await snapshots.list().catch((caught: unknown) => caught);
    expect(error).toMatchObject(failure(/cannot list/));
    expect(`${String(error)} ${JSON.stringify(error)}`).not.toContain("the-secret-key");
  },
);

test("a list that never ends causes an error with the size seen and the limit", async () => {
  let token = 0;
  const files = Array.from({ length: 1000 }, () => "<Contents><Key>x.db</Key><Size>1</Size></Contents>").join("");
  const snapshots = await against((_, response) => {
    token += 1;
    const next = `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
    response.end(`<?xml version="1.0"?><ListBucketResult><Name>etcd</Name>${next}${files}</ListBucketResult>`);
  });
  await expect(snapshots.list()).rejects.toMatchObject(
    failure(/has more than 101000 files on 101 pages, and Lightsout reads at most 100000/),
  );
});

test("a page of a list that never ends is cut off", async () => {
  const snapshots = await against((_, response) => {
    const more = () => {
      while (!response.destroyed && response.write(" ".repeat(65_536)));
      response.once("drain", more);
    };
    more();
  });
  await expect(snapshots.list()).rejects.toMatchObject(failure(/cannot list .* at most 4194304 are allowed/));
});

test("a server that sends one byte at a time is dropped at the deadline", async () => {
  const snapshots = await against((_, response) => {
    const drip = setInterval(() => response.write(" "), 20);
    response.on("close", () => clearInterval(drip));
  }, shortMs);
  await expect(snapshots.list()).rejects.toMatchObject(failure(/cannot list/));
});

test.each([
  ["<Message>Bucket size quota\n is reached</Message>", /AccessDenied \(HTTP 403\): Bucket size quota is reached$/],
  ["<Message>Bad Signature=0abc, the-secret-key</Message>", /: Bad Signature=\*{3}, \*{3}$/],
  [`<Message>${"x".repeat(400)}</Message>`, /: x{300}$/],
  ["", /AccessDenied \(HTTP 403\)$/],
])("an error quotes the server's message (%#)", async (message, expected) => {
  const snapshots = await against((_, response) => response.writeHead(403).end(`<Error><Code>AccessDenied</Code>${message}</Error>`));
  await expect(snapshots.list()).rejects.toMatchObject(failure(expected));
});
