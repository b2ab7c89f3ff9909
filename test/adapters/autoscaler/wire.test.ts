import { connect } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { CloudProvider } from "#adapters/autoscaler/gen/externalgrpc_pb.ts";
import { callGrpc, readLines } from "#test/grpc.ts";
import { recording, serveFixedGroup } from "./wire.ts";

const recorded = readLines(recording);

test.each(recorded)("$path, as cluster-autoscaler's $generation protos send it, is answered as they have read it", async (call) => {
  const { address, orders } = await serveFixedGroup();
  const session = connect(`http://${address}`);
  onTestFinished(() => session.destroy());
  const { messages, status } = await callGrpc(session, call.path, call.sent);
  expect({ status, received: messages[0], orders }).toEqual({ status: call.status, received: call.received, orders: call.orders });
});

test("the recording has every call that Lightsout answers", () => {
  const paths = CloudProvider.methods.map(({ name }) => `/${CloudProvider.typeName}/${name}`);
  expect(new Set(recorded.map(({ path }) => path))).toEqual(new Set(paths));
});
