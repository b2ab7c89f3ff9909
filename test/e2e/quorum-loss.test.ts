import { expect, test } from "vitest";
import { createToken } from "#adapters/http/mod.ts";
import { startScene, untouched } from "./lab.ts";

test("while the Kubernetes API is down, an operator's token approves the power cycle of the only control plane", async (context) => {
  const [operator, viewer] = [createToken(), createToken()];
  const tokens = [
    { name: "kim", role: "operator", sha256: operator.sha256 },
    { name: "sam", role: "viewer", sha256: viewer.sha256 },
  ];
  const scene = await startScene(context, {
    machines: [
      { name: "cp", bmc: "dell", model: "Box1", role: "control-plane", bootMs: 15_000 },
      { name: "worker", bmc: "none", model: "Box2", bootMs: 15_000 },
    ],
    withTalos: true,
    change: (config) => Object.assign(config, { http: { ...(config.http as object), tokens } }),
  });
  const call = (token: string, path: string, body?: object) =>
    fetch(`${scene.lightsout.url}${path}`, {
      headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
      ...(body && { method: "POST", body: JSON.stringify(body) }),
    });

  scene.host("cp").faults.hang = true;
  scene.rack.talos("worker").os.faults.kubePrism = false;
  const { ask, digest, machines, nonce, run, step } = await scene.until(
    "the question",
    async () => (await (await call(viewer.token, "/v1/questions")).json()).questions[0],
  );
  expect(ask).toMatch(/The Kubernetes API is down.*worker cannot reach the API either/);
  expect(machines).toEqual(["cp"]);
  const approve = (token: string) => call(token, `/v1/runs/${run}/decide`, { step, nonce, digest, approve: true });
  expect((await approve(viewer.token)).status).toBe(403);
  expect(scene.counts("cp")).toEqual(untouched);

  expect((await approve(operator.token)).ok).toBe(true);
  expect((await scene.ended("cp", "control-plane-lost")).last).toMatchObject({ status: "ok" });
  expect([scene.counts("cp"), scene.cordoned("cp"), scene.tainted("cp")]).toEqual([{ off: 1, on: 1, reset: 0 }, false, false]);
});
