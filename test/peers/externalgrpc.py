"""A client of cluster-autoscaler's own externalgrpc.proto. Reads [generation, call, request] as lines of JSON, and prints each answer with its bytes."""

import json
import os
import sys
import tempfile

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, duration_pb2, json_format, message_factory
from grpc_tools import protoc

autoscaler, api, apimachinery = os.environ["AUTOSCALER_SOURCES"].split()
with tempfile.NamedTemporaryFile() as out:
    paths = [f"{autoscaler}/cloudprovider/externalgrpc/protos", f"k8s.io/api={api}", f"k8s.io/apimachinery={apimachinery}"]
    paths.append(f"{os.path.dirname(protoc.__file__)}/_proto")
    assert protoc.main(["protoc", *[f"-I{path}" for path in paths], "--include_imports", f"-o{out.name}", "externalgrpc.proto"]) == 0
    files = descriptor_pb2.FileDescriptorSet.FromString(out.read()).file


def load():
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(duration_pb2.DESCRIPTOR.serialized_pb)
    for file in files:
        pool.Add(file)
    return pool


# The sources are those of 1.33. In 1.35, four fields that Lightsout answers were replaced.
pools = {"old": load()}
files[-1].dependency.append("google/protobuf/duration.proto")
for field in (field for message in files[-1].message_type for field in message.field):
    if field.name == "nodeInfo":
        field.name, field.number, field.type = "nodeBytes", 2, field.TYPE_BYTES
        field.ClearField("type_name")
    elif field.type_name.endswith("meta.v1.Duration"):
        field.name, field.number, field.type_name = field.name.replace("Time", "Duration"), field.number + 5, ".google.protobuf.Duration"
    field.json_name = field.name
pools["new"] = load()

login = json.loads(sys.stdin.readline())
credentials = grpc.ssl_channel_credentials(*(login[part].encode() for part in ("ca", "key", "cert")))
channel = grpc.secure_channel(sys.argv[1], credentials, [("grpc.enable_http_proxy", 0)])
for line in sys.stdin:
    generation, name, request = json.loads(line)
    service = pools[generation].FindFileByName("externalgrpc.proto").services_by_name["CloudProvider"]
    method = service.methods_by_name[name]
    node = pools[generation].FindMessageTypeByName("k8s.io.api.core.v1.Node")
    Request, Response, Node = map(message_factory.GetMessageClass, (method.input_type, method.output_type, node))
    path, sent = f"/{service.full_name}/{name}", json_format.ParseDict(request, Request()).SerializeToString(deterministic=True)
    wire = {"path": path, "sent": sent.hex(), "status": 0}
    try:
        received = channel.unary_unary(path)(sent, timeout=30)
        wire["received"] = received.hex()
        response = Response.FromString(received)
        response = Node.FromString(response.nodeBytes) if hasattr(response, "nodeBytes") else response
        answer = json_format.MessageToDict(response, always_print_fields_with_no_presence=True)
    except grpc.RpcError as error:
        wire["status"] = error.code().value[0]
        answer = {"error": f"{error.code().name}: {error.details()}"}
    print(json.dumps({"answer": answer, **wire}, sort_keys=True), flush=True)
