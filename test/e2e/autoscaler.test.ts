import { Code, createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { expect, test } from "vitest";
import { CloudProvider } from "#adapters/autoscaler/gen/externalgrpc_pb.ts";
import { startScaled, writeCertificates } from "#test/adapters/autoscaler/scene.ts";

test("only clients of the configured authority are answered, also across reloads", async () => {
  const { listen, login, providerId, scene, tls } = await startScaled();
  const connect = (nodeOptions: object) => createClient(CloudProvider, createGrpcTransport({ baseUrl: `https://${listen}`, nodeOptions }));
  const [client, other] = [connect(login), writeCertificates()];
  const stranger = { ...other.login, ca: login.ca };
  for (const refused of [{ ca: login.ca }, stranger]) await expect(connect(refused).refresh({})).rejects.toThrow();

  const id = "big";
  const { node, oldNode } = await client.nodeGroupTemplateNodeInfo({ id });
  expect([node?.status?.allocatable["nvidia.com/gpu"]?.text, oldNode]).toEqual(["2", node]);
  await expect(client.nodeGroupTargetSize({ id: "default" })).rejects.toMatchObject({ code: Code.NotFound });
  await expect(client.nodeGroupIncreaseSize({ id, delta: -1 })).rejects.toMatchObject({ code: Code.InvalidArgument });
  await client.nodeGroupDeleteNodes({ id, nodes: [{ name: "gpu", providerId }] });
  await scene.reload(() => ({ autoscaler: { listen, tls, gpuLabel: "gpu" } }));
  await expect(scene.reload(() => ({ autoscaler: { listen } }))).rejects.toThrow("cannot be turned on or off");
  expect([await client.gPULabel({}), await client.nodeGroupTargetSize({ id })]).toMatchObject([{ label: "gpu" }, { target: 0 }]);
  expect((await scene.ended("gpu", "sleep")).last).toMatchObject({ status: "ok" });

  await scene.reload(() => ({ autoscaler: { listen, tls: { ...tls, ca: other.tls.ca } } }));
  await connect(stranger).refresh({});
  await expect(client.refresh({})).rejects.toThrow();
});
