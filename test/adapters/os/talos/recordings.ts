import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createSecureServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { create, type DescMethod, fromBinary, fromJson, type JsonObject, toBinary } from "@bufbuild/protobuf";
import { expect, onTestFinished } from "vitest";
import { GetRequestSchema, GetResponseSchema, State } from "#adapters/os/talos/gen/cosi_pb.ts";
import { ImageService, LifecycleService } from "#adapters/os/talos/gen/image_pb.ts";
import { MachineService } from "#adapters/os/talos/gen/machine_pb.ts";
import { createMaintenanceCertificate } from "#test/lab/talos-cert.ts";
import { authority, createRig } from "./rig.ts";

/** One call to a real Talos. */
export interface Recorded {
  readonly name: string;
  readonly method: string;
  readonly request: JsonObject;
  /** The messages of the answer, in base64. */
  readonly responses: readonly string[];
  /** The gRPC status; `null` if none came for as long as the caller waited. */
  readonly code: number | null;
  readonly message: string;
}

/**
 * What Talos 1.12.11 and 1.13.9 answered in containers; `zless` shows the file. A container has no hardware, so `resources` are invented
 * values as Talos's own code encodes them. All secrets in it were made for the recording. The recordings upgrade, sick,
 * config-effects, metal, etcd-join-timeout, failed-upgrade, after-reset, control-plane-boot, kubeprism and two-frozen are from Talos 1.13.9
 * in QEMU. Seconds in a name count from the power-on, or from the freeze.
 */
const recordings: {
  calls: Record<string, Recorded[]>;
  resources: { namespace: string; type: string; id: string; yamlSpec: string }[];
} = JSON.parse(gunzipSync(readFileSync(new URL("recordings.json.gz", import.meta.url))).toString());

/** The calls to one machine in one state. */
export const callsOf = (recording: string): Recorded[] => recordings.calls[recording] ?? expect.unreachable(recording);

/** The first call with this name. */
export const callOf = (recording: string, name: string): Recorded =>
  callsOf(recording).find((call) => call.name === name) ?? expect.unreachable(name);

/** The calls whose names begin with one of these texts. */
export const callsNamed = (recording: string, ...names: string[]): Recorded[] =>
  callsOf(recording).filter((call) => names.some((name) => call.name.startsWith(name)));

/** The configuration that a call has sent. */
export const configOf = ({ request }: Recorded): string => Buffer.from(String(request.data), "base64").toString();

const methods = [MachineService, ImageService, LifecycleService, State].flatMap((service) => service.methods);

/** The method of a call in our own protos. */
export const methodOf = ({ method }: Recorded): DescMethod =>
  methods.find(({ name, parent }) => method === `${parent.typeName}/${name}`) ?? expect.unreachable(method);

/** Our client of a server that answers each request as Talos answered the same request. The first of several calls counts. */
export async function replay(calls: readonly Recorded[], { maintenance = false } = {}) {
  const server = createSecureServer(maintenance ? createMaintenanceCertificate() : authority.server("m1")).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  server.on("stream", async (stream, headers) => {
    stream.on("error", () => undefined);
    const request = (await buffer(stream.iterator({ destroyOnReturn: false }))).subarray(5);
    const path = headers[":path"] ?? "";
    const isAsked = (call: Recorded) => {
      const { input } = methodOf(call);
      return path === `/${call.method}` && request.equals(toBinary(input, fromJson(input, call.request)));
    };
    answer(stream, calls.find(isAsked) ?? fromResources(path, request));
  });
  await once(server, "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const timeouts = { connect: 600_000, call: 600_000, etcd: 600_000 };
  return await createRig({ talos: { addressOf: () => address, identityOf: () => undefined, timeouts } });
}

type Answer = Pick<Recorded, "responses" | "code" | "message">;

/** Get and List have the same fields. */
function fromResources(path: string, request: Buffer): Answer {
  if (!path.startsWith("/cosi.")) return { responses: [], code: 13, message: "this request was not recorded" };
  const asked = fromBinary(GetRequestSchema, request);
  const responses = recordings.resources
    .filter(({ id, namespace, type }) => namespace === asked.namespace && type === asked.type && ["", id].includes(asked.id))
    .map(({ yamlSpec, ...metadata }) => create(GetResponseSchema, { resource: { metadata, spec: { yamlSpec } } }))
    .map((response) => Buffer.from(toBinary(GetResponseSchema, response)).toString("base64"));
  return { responses: asked.id ? responses.slice(0, 1) : responses, code: 0, message: "" };
}

/** Sends everything at once, as Talos does. */
function answer(stream: ServerHttp2Stream, { code, message, responses }: Answer): void {
  stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": String(code), "grpc-message": encodeURIComponent(message) }));
  const frames = responses.flatMap((response) => {
    const [head, bytes] = [Buffer.alloc(5), Buffer.from(response, "base64")];
    head.writeUInt32BE(bytes.length, 1);
    return [head, bytes];
  });
  stream[code === null ? "write" : "end"](Buffer.concat(frames));
}
