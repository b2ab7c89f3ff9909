import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import OpenAI from "openai";
import { Agent, fetch } from "undici";
import { expect, onTestFinished } from "vitest";
import { parseAllDocuments } from "yaml";
import { memoryFolder } from "#test/memory-folder.ts";
import { kill } from "./child.ts";
import { freePort } from "./free-port.ts";
import type { Kubernetes } from "./kubernetes.ts";
import { peer } from "./peer.ts";

export const nginx = peer("nginx", "nginx-light");

const manifest = readFileSync(new URL("../../deploy/kubernetes/inference.yaml", import.meta.url), "utf8");
const objects = parseAllDocuments(manifest).map((document) => document.toJS());
const objectOf = (kind: string) => objects.find((one) => one.kind === kind);

/** Applies the recipe with its model at zero, and what it expects of a cluster. Leaves out KEDA's objects and the pod of nginx. */
export async function applyRecipe(kube: Kubernetes, nodeSelector: object): Promise<void> {
  const model = structuredClone(objectOf("Deployment"));
  Object.assign(model.spec, { replicas: 0 });
  Object.assign(model.spec.template.spec, { nodeSelector });
  const front = objects.findLast(({ kind }) => kind === "Deployment");
  const volume = { capacity: { storage: "50Gi" }, accessModes: ["ReadWriteOnce"], nfs: { server: "nas.invalid", path: "/weights" } };
  await kube.apply(
    { apiVersion: "node.k8s.io/v1", kind: "RuntimeClass", metadata: { name: "nvidia" }, handler: "nvidia" },
    { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "weights" }, spec: volume },
    ...objects.filter(({ apiVersion }) => apiVersion === "v1"),
    { ...front, spec: { ...front.spec, replicas: 0 } },
    model,
  );
}

/**
 * Plays KEDA's interceptor and scaler: it holds a request, scales the Deployment to one, and waits until that is ready. Then it plays
 * vLLM, and streams the question back. The stream ends only after `finish`, so a proxy that buffers delivers nothing.
 */
export async function startInterceptor(kube: Kubernetes) {
  const { metadata, spec } = objectOf("ScaledObject");
  const path = `/apis/apps/v1/namespaces/${metadata.namespace}/deployments/${spec.scaleTargetRef.name}`;
  const scale = (replicas: number) => kube.call("PATCH", path, { spec: { replicas } });
  const isReady = async () => ((await kube.call("GET", path)) as { status: { readyReplicas?: number } }).status.readyReplicas;
  const start = async () => {
    await scale(spec.maxReplicaCount);
    while (server.listening && !(await isReady())) await pause(200);
  };
  const finished = Promise.withResolvers<void>();
  let started: Promise<void> | undefined;
  let requests = 0;
  const chunk = (response: ServerResponse, content: string) =>
    response.write(`data: ${JSON.stringify({ object: "chat.completion.chunk", choices: [{ index: 0, delta: { content } }] })}\n\n`);
  const server = createServer(async (request, response) => {
    if (!objectOf("InterceptorRoute").spec.rules[0].hosts.includes(request.headers.host)) return void response.writeHead(404).end();
    requests += 1;
    const { messages } = (await json(request)) as { messages: { content: string }[] };
    started ??= start();
    await started;
    response.writeHead(200, { "content-type": "text/event-stream" });
    chunk(response, "You said: ");
    await finished.promise;
    chunk(response, messages[0]?.content ?? "");
    response.end("data: [DONE]\n\n");
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { port, requests: () => requests, finish: finished.resolve, coolDown: () => scale(spec.minReplicaCount) };
}

/** Starts nginx with the recipe's configuration, changed by `edit`, in front of a port. Returns the client of docs/how-to/scaling.md#inference-requests. */
export async function startFront(upstream: number, edit = (text: string) => text): Promise<OpenAI> {
  const [folder, port] = [memoryFolder("lightsout-nginx-"), await freePort()];
  const server = edit(objectOf("ConfigMap").data["default.conf"])
    .replace(/listen \d+/, `listen 127.0.0.1:${port}`)
    .replace(/proxy_pass [^;]+/, `proxy_pass http://127.0.0.1:${upstream}`);
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`).join(" ");
  const file = join(folder, "nginx.conf");
  writeFileSync(file, `daemon off; master_process off; pid nginx.pid; events {} http { access_log off; ${paths} ${server} }`);
  const child = spawn(nginx ?? "", ["-p", folder, "-c", file, "-e", "stderr", "-g", "error_log stderr crit;"], { stdio: "inherit" });
  const timeout = 25 * 60_000;
  const dispatcher = new Agent({ headersTimeout: timeout });
  onTestFinished(async () => {
    await Promise.all([kill(child), dispatcher.destroy()]);
    rmSync(folder, { recursive: true, force: true });
  });
  await expect.poll(async () => (await fetch(`http://127.0.0.1:${port}/health`, { dispatcher })).json(), { timeout: 30_000 }).toEqual({});
  const transport = { fetch, fetchOptions: { dispatcher } } as object;
  return new OpenAI({ baseURL: `http://127.0.0.1:${port}/v1`, apiKey: "none", timeout, maxRetries: 0, ...transport });
}

/** Sends a streaming request, and returns the whole answer. */
export async function chat(client: OpenAI, content: string, onChunk?: () => void): Promise<string> {
  let answer = "";
  for await (const { choices } of await client.chat.completions.create({
    model: "llm",
    stream: true,
    messages: [{ role: "user", content }],
  })) {
    answer += choices[0]?.delta.content;
    onChunk?.();
  }
  return answer;
}
