import { connect } from "node:http2";
import { fromBinary } from "@bufbuild/protobuf";
import { Code } from "@connectrpc/connect";
import { expect, onTestFinished, test } from "vitest";
import { callGrpc, readLines } from "#test/grpc.ts";
import { createLabEtcd } from "#test/lab/talos-etcd.ts";
import { authority, createRig, until } from "./rig.ts";
import { ourProtos, recordedFields, recordedRequests, wireFormOf } from "./wire.ts";

test("our protos put each field on the wire as Talos's do", () => {
  const ours = new Set(wireFormOf(ourProtos).map(String));
  const recorded = readLines(recordedFields).map(String);
  expect(recorded.length).toBeGreaterThan(200);
  expect(recorded.filter((member) => !ours.has(member))).toEqual([]);
});

test("the requests that Talos's protos have made bootstrap and upgrade a simulated machine", async () => {
  const { box, host, os } = await createRig({ role: "control-plane", etcd: createLabEtcd(), member: false });
  os.faults.drainHangs = true;
  const session = connect(`https://127.0.0.1:${box.port}`, { ca: authority.ca, ...authority.client(["os:admin"]) });
  onTestFinished(() => session.destroy());
  session.on("error", () => undefined);
  const seen = {};
  // Before the bootstrap, EtcdStatus has no answer.
  for (const [path, request] of readLines(recordedRequests).filter(([path]) => !path.endsWith("/EtcdStatus"))) {
    const [, service, name] = path.split("/");
    const { output } = ourProtos.getService(service).methods.find((method) => method.name === name);
    const { messages, status } = await callGrpc(session, path, request);
    seen[name] = status === 0 ? fromBinary(output, Buffer.from(messages.at(-1), "hex")) : Code[status];
  }
  expect(seen).toMatchObject({
    Version: { messages: [{ version: { tag: "v1.13.9" } }] },
    ApplyConfiguration: "InvalidArgument",
    EtcdMemberList: { messages: [{ members: [{ hostname: "m1" }] }] },
  });
  expect(seen.ServiceList.messages[0].services.find(({ id }) => id === "etcd").state).toBe("Failed");
  host.press("reset", "test");
  await until(() => expect(os.boots.at(-1)).toEqual({ how: "firmware", version: "v1.13.10" }));
});
