import { expect, test } from "vitest";
import { startSite } from "../operator/readiness/site.ts";

test("a failure domain that would take etcd's quorum is news, unless it is one of two power feeds", async () => {
  const site = await startSite({ ofSite: { defaults: { domains: ["switch:a", "pdu:a", "pdu:b"] } } });
  expect(await site.status()).toMatchObject({
    ok: true,
    problems: [{ id: "quorum-placement/switch:a", severity: "news", why: "It has 3 of the 3 control planes: cp-1, cp-2, cp-3" }],
  });
});
