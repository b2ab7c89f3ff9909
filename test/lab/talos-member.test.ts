import { expect, test } from "vitest";
import { createLabEtcd } from "./talos-etcd.ts";
import { createMembership } from "./talos-member.ts";
import type { TalosOs } from "./talos-os.ts";

test("a wiped control plane replaces its old etcd member by itself", async () => {
  const etcd = createLabEtcd();
  const withEmptyDisk = (hostname: string) => {
    const os = {
      storage: {},
      reading: () => ({ hostname }),
      boot: {},
      clock: { mono: () => 0 },
      servicesRun: () => true,
    } as unknown as TalosOs;
    return createMembership(() => os, etcd);
  };
  etcd.begin("cp-1", () => true);
  etcd.join("cp-2", () => true);
  const old = etcd.join("cp-3", () => false);
  const wiped = withEmptyDisk("cp-3");
  await wiped.start(async () => undefined);
  expect(etcd.members.map(({ name }) => name)).toEqual(["cp-1", "cp-2", "cp-3"]);
  expect(etcd.members).not.toContain(old);
  expect(wiped.own()).toMatchObject({ learner: false });
});
