import { expect, test } from "vitest";
import { createNatsStore } from "#adapters/nats/mod.ts";

test("invalid credentials are refused without being shown", async () => {
  const opening = createNatsStore({ servers: "127.0.0.1:1", site: "lab", auth: { creds: "not-a-credential-9f3" }, timeoutMs: 300 });
  const error = await opening.catch((failure: unknown) => failure);
  expect(error).toBeInstanceOf(Error);
  expect(String(error)).not.toContain("not-a-credential-9f3");
});
