"""A client that is generated from Talos's own protos. It prints their descriptors, drives one machine, and prints what it has seen and sent."""

import base64
import io
import json
import os
import sys
import tarfile
import tempfile

import grpc
from google.protobuf.empty_pb2 import Empty
from grpc_tools import protoc

address, installer = sys.argv[1:]
with tempfile.TemporaryDirectory() as out:
    # Talos imports one file of googleapis, which not every checkout contains.
    status = "google/rpc/status.proto"
    paths = [f"{os.environ['TALOS_SOURCES']}/api", f"{os.path.dirname(protoc.__file__)}/_proto"]
    paths.append(f"{status}={os.path.dirname(__file__)}/../../adapters/os/talos/proto/status.proto")
    files = [status, "common/common.proto", *(f"machine/{name}.proto" for name in ("machine", "image", "lifecycle"))]
    outputs = [f"--python_out={out}", f"--grpc_python_out={out}", "--include_imports", f"-o{out}/all"]
    assert protoc.main(["protoc", *[f"-I{path}" for path in paths], *outputs, *files]) == 0
    with open(f"{out}/all", "rb") as descriptors:
        print(base64.b64encode(descriptors.read()).decode())
    sys.path.append(out)
    from machine import image_pb2, image_pb2_grpc, lifecycle_pb2, lifecycle_pb2_grpc, machine_pb2 as pb, machine_pb2_grpc

sent = []


class Recorder(grpc.UnaryUnaryClientInterceptor, grpc.UnaryStreamClientInterceptor):
    def intercept_unary_unary(self, proceed, details, request):
        sent.append([details.method, request.SerializeToString().hex()])
        return proceed(details, request)

    intercept_unary_stream = intercept_unary_unary


channel = grpc.intercept_channel(grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]), Recorder())
machine = machine_pb2_grpc.MachineServiceStub(channel)
seen = {"version": machine.Version(Empty()).messages[0].version.tag}


def refusal(call, request, timeout=60):
    try:
        call(request, timeout=timeout)
    except grpc.RpcError as error:
        return error.code().name


seen["unknownKey"] = refusal(machine.ApplyConfiguration, pb.ApplyConfigurationRequest(data=b"machine: {a: 1}", mode="AUTO", dry_run=True))
seen["beforeBootstrap"] = refusal(machine.EtcdStatus, Empty(), timeout=0.2)
machine.Bootstrap(pb.BootstrapRequest(recover_etcd=True))
seen["withoutSnapshot"] = next(one.state for one in machine.ServiceList(Empty()).messages[0].services if one.id == "etcd")
machine.Bootstrap(pb.BootstrapRequest())
seen["members"] = [member.hostname for member in machine.EtcdMemberList(pb.EtcdMemberListRequest()).messages[0].members]
seen["archive"] = tarfile.open(fileobj=io.BytesIO(b"".join(part.bytes for part in machine.Kubeconfig(Empty())))).getnames()

store = {"driver": "CRI", "namespace": "NS_SYSTEM"}
*_, pulled = image_pb2_grpc.ImageServiceStub(channel).Pull(image_pb2.ImageServicePullRequest(containerd=store, image_ref=installer))
upgrade = lifecycle_pb2.LifecycleServiceUpgradeRequest(containerd=store, source={"image_name": pulled.name})
list(lifecycle_pb2_grpc.LifecycleServiceStub(channel).Upgrade(upgrade))

first, _ = (machine.Reboot(pb.RebootRequest()).messages[0].actor_id for _ in range(2))
events = machine.Events(pb.EventsRequest(with_actor_id=first, tail_events=-1))
told = (pb.SequenceEvent.FromString(event.data.value) for event in events if event.data.type_url.endswith("SequenceEvent"))
seen["firstReboot"] = [pb.SequenceEvent.Action.Name(next(told).action) for _ in range(3)]
print(json.dumps(seen))
print(json.dumps(sent))
