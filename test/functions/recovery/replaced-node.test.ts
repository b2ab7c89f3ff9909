import { expect, test } from "vitest";
import { fastSite, name } from "./fast-site.ts";

test("an incident that was opened before the Node was Unknown ends when a new Node is Ready", async () => {
  const { box, pass, rig } = await fastSite({ post: 30 });
  const incident = () => rig.runtime.incidents.of(name);
  await rig.say("freeze-requested", { reason: "reinstalling" });
  box.press("off");
  await rig.until("it is lost", async () => (await incident())?.state === "open");
  expect((await rig.ports.cluster.node(name))?.ready).toBe("true");

  // The watch shows neither the old Node as Unknown, nor the new one before it is Ready.
  const { node } = box;
  let exists = false;
  Object.defineProperty(node, "exists", { get: () => exists, set: () => undefined });
  node.deletions += 1;
  await pass(60);
  box.press("on");
  await pass(300);
  exists = true;
  await pass(30);
  expect(box.isReady()).toBe(true);
  expect(await incident()).toMatchObject({ state: "closed" });
});
