import { expect, test } from "vitest";
import { nodeView } from "#adapters/cluster/kubernetes/view.ts";
import { problemsOf } from "#functions/shared/rules/diagnosis/facts.ts";
import { judgeSign } from "#functions/shared/rules/gpus/gpu-verdict.ts";

const read = (type, more = {}) => {
  const conditions = [{ type, status: "True", reason: `${type}IsNotHealthy`, ...more }];
  return nodeView({ metadata: { name: "n" }, status: { conditions } }, undefined, () => "n");
};
const seenAs = (node) => [...(node.gpuReports ? ["gpu"] : []), ...problemsOf(node).map(() => "sick")];

test.each([
  ["DiskBadBlock", { reason: "DiskBadBlock" }, ["sick"]],
  ["InfiniBandStateCheck", {}, ["sick"]],
  ["EthernetStateCheck", {}, ["sick"]],
  ["MultipleRemediations", {}, ["sick"]],
  ["GpuDcgmConnectivityFailure", {}, ["sick"]],
  ["OurOwnCheck", {}, ["sick"]],
  ["RepeatedXIDErrorOnSameGPU", {}, ["gpu"]],
  ["RepeatedXID31OnSameGPU", {}, ["gpu"]],
  ["XID74Reg4HardwareIssue", {}, ["gpu"]],
  ["OurOwnNVLinkCheck", {}, ["gpu"]],
  ["InfiniBandStateCheck", { status: "False" }, []],
  ["GpuDriverReady", { reason: "Loaded" }, []],
  ["MaintenancePlanned", { reason: "Scheduled" }, []],
])("the condition %s with %j counts as %j", (type, more, expected) => {
  expect(seenAs(read(type, more))).toEqual(expected);
});

test.each(["RUN_FIELDDIAG", "RUN_DCGMEUD"])("%s is reported, even for an Xid that is usually an application's", (action) => {
  const [report] = read("RepeatedXID31OnSameGPU", { message: `ErrorCode:31 PCI:0001:00:00 x Recommended Action=${action};` }).gpuReports;
  expect(report).toMatchObject({ code: 31, asks: "service" });
  expect(judgeSign({ ...report, source: "nvsentinel" }).remedy).toBe("report");
});
