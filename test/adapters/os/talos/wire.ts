import { join } from "node:path";
import { createRegistry, fromJson, ScalarType, toBinary } from "@bufbuild/protobuf";
import { file_common } from "#adapters/os/talos/gen/common_pb.ts";
import { file_events } from "#adapters/os/talos/gen/events_pb.ts";
import { file_image } from "#adapters/os/talos/gen/image_pb.ts";
import { file_machine } from "#adapters/os/talos/gen/machine_pb.ts";

// `test/peers/talos.test.ts` writes these two recordings with the protos of Talos 1.13.9.

/** A sample of each of our fields, as Talos's protos encode it. */
export const recordedFields = join(import.meta.dirname, "wire-fields.jsonl");
/** The requests with which grpcio has bootstrapped and upgraded a simulated machine. */
export const recordedRequests = join(import.meta.dirname, "wire-requests.jsonl");

export const ourProtos = createRegistry(file_common, file_events, file_image, file_machine);

/** Values that no other type of the same width encodes alike, or accepts. */
const scalars = {
  [ScalarType.STRING]: "a",
  [ScalarType.BYTES]: "/w==",
  [ScalarType.BOOL]: true,
  [ScalarType.INT32]: -2,
  [ScalarType.INT64]: "-4294967296",
  [ScalarType.UINT32]: 4_294_967_295,
  [ScalarType.UINT64]: "18446744073709551615",
};
const wellKnown = { "google.protobuf.Duration": "1s", "google.protobuf.Timestamp": "2026-01-01T00:00:00Z" };

function sampleOf(field) {
  const ofMessage = field.message && (wellKnown[field.message.typeName] ?? {});
  const value = field.enum ? 1 : (ofMessage ?? scalars[field.scalar] ?? 1);
  return field.fieldKind === "list" ? [value] : field.fieldKind === "map" ? { 1: value } : value;
}

/** Every method and field of our protos, as `protos` put it on the wire. Throws if they lack one. */
export const wireFormOf = (protos) =>
  [...ourProtos].flatMap((type) => {
    // We read the Any of an event without a registry.
    const same = protos.get(type.typeName) ?? protos.get(type.typeName.replace("machine.EventData", "google.protobuf.Any"));
    if (!same) throw new Error(`there is no ${type.typeName}`);
    if (type.kind === "service")
      return type.methods.map(({ name }) => [type.typeName, name, same.methods.find((one) => one.name === name).methodKind]);
    if (type.kind === "enum")
      return type.values.map(({ name }) => [type.typeName, name, same.values.find((one) => one.name === name).number]);
    const plain = { ...same, typeName: type.typeName };
    const encode = (json) => Buffer.from(toBinary(plain, fromJson(plain, json))).toString("hex");
    return type.fields.map((field) => [type.typeName, field.name, encode({ [field.name]: sampleOf(field) })]);
  });
